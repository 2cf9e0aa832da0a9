package output

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/rs/zerolog"

	"github.com/kolkstreams/kolk/internal/tools/shell"
)

// Logger returns a zerolog logger that writes lines for people if readable is set, and else JSON.
func Logger(w io.Writer, level zerolog.Level, readable bool) *slog.Logger {
	if readable {
		w = zerolog.ConsoleWriter{
			Out: w, TimeFormat: time.TimeOnly, NoColor: !IsTerminal(w) || os.Getenv("NO_COLOR") != "",
			FieldsExclude: []string{"application"}, FormatMessage: logged, FormatFieldValue: logged,
		}
	}
	return slog.New(zerolog.NewSlogHandler(zerolog.New(zerolog.SyncWriter(w)).Level(level)))
}

func logged(v any) string {
	if v == nil {
		return ""
	}
	return shell.Line(fmt.Sprintf("%s", v))
}
