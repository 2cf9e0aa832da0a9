package kolk

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"net/http"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
)

// healthFormat makes JSON of Health that people can read. It leaves out fields that are zero. Keys
// may have any bytes, and event times any year. The given notices stand for those of Health,
// because other instances need their kinds.
func healthFormat(notices []notice.Notice) json.Options {
	return json.JoinOptions(json.OmitZeroStructFields(true), json.Deterministic(true),
		jsontext.WithIndent("  "), jsontext.AllowInvalidUTF8(true),
		json.WithMarshalers(json.JoinMarshalers(
			json.MarshalToFunc(func(e *jsontext.Encoder, _ []Notice) error { return json.MarshalEncode(e, notices) }),
			json.MarshalToFunc(func(e *jsontext.Encoder, d time.Duration) error {
				return e.WriteToken(jsontext.String(d.Round(time.Millisecond).String()))
			}),
			json.MarshalToFunc(func(e *jsontext.Encoder, at time.Time) error {
				return e.WriteToken(jsontext.String(at.UTC().Format("2006-01-02T15:04:05.000Z")))
			}),
		)))
}

func (a *App) healthHandler() http.Handler {
	return serve.Logged(http.HandlerFunc(a.showHealth), a.config.Logger)
}

// showHealth answers with Health as JSON.
func (a *App) showHealth(w http.ResponseWriter, _ *http.Request) {
	s := a.snapshot()
	page := struct {
		Health
		Infos []notice.Notice
	}{healthOf(s), s.Infos}
	text, err := json.Marshal(page, healthFormat(s.Notices))
	if err != nil {
		http.Error(w, "write Health as JSON: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(text, '\n')) // an error means that nobody waits for the answer
}
