package manual

import (
	"log/slog"

	"github.com/kolkstreams/kolk"
)

var _ = func(config *kolk.Config) {
	config.Hooks = &kolk.Hooks{
		OnState: func(from, to kolk.State) { slog.Info("instance", "from", from, "to", to) },
		OnTask:  func(task string, _, to kolk.TaskState) { slog.Info("task", "id", task, "state", to) },
	}
}
