package text

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"time"

	"github.com/kolkstreams/kolk/internal/state/spelling"
)

// Plain returns a JSON string without its quotes and escapes, and other JSON as it is.
func Plain(v jsontext.Value) string { return spelling.Plain(v) }

// Time returns a time in ms as one that JSON can hold, in UTC.
func Time(ms int64) time.Time { return time.UnixMilli(min(ms, spelling.LastTime)).UTC() }

// ParseTime reads a time of ISO 8601 with a zone, or ms since 1970.
func ParseTime(s string) (time.Time, error) { return spelling.ParseTime(s) }

// optionsFor adds Protobuf to the spelling of a serde.
func optionsFor(format string) json.Options {
	opts := spelling.Options(format)
	marshalers, _ := json.GetOption(opts, json.WithMarshalers)
	unmarshalers, _ := json.GetOption(opts, json.WithUnmarshalers)
	return json.JoinOptions(opts,
		json.WithMarshalers(json.JoinMarshalers(json.MarshalToFunc(marshalMessage), marshalers)),
		json.WithUnmarshalers(json.JoinUnmarshalers(json.UnmarshalFromFunc(unmarshalMessage), unmarshalers)))
}
