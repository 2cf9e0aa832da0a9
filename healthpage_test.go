package kolk_test

import (
	"encoding/json/v2"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// People with the token see the same with curl as the application does with App.Health.
func TestHealthIsShownToThoseWhoMayAsk(t *testing.T) {
	apptest.Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *apptest.World) {
		first := w.Start(kolk.Counting(), w.Config("app")).Ready()
		w.Send("words", "a=", "b=", "c=")
		w.Settled("app", "words")
		w.OK(first.Stop())
		c := w.Config("app") // with an empty disk
		c.HTTP.Token = "secret"
		r := w.Start(kolk.Counting(), c).Ready()
		w.Wait(time.Second)
		kolk.SetNotice(r.App, notice.Notice{Kind: notice.Damage, Subject: "the disk",
			Problem: "it is <nearly> full", Remedy: "make room"})
		ask := func(token string) (int, string) {
			request := httptest.NewRequest(http.MethodGet, "/health", nil)
			request.Header.Set("Authorization", token)
			answer := httptest.NewRecorder()
			r.App.Handler().ServeHTTP(answer, request)
			return answer.Code, answer.Body.String()
		}
		if status, text := ask("Bearer other"); status != http.StatusForbidden || strings.Contains(text, "disk") {
			t.Errorf("a stranger gets %d: %s", status, text)
		}
		status, text := ask("Bearer secret")
		var got struct {
			State   string
			Ready   bool
			Notices []kolk.Notice
			Tasks   []struct {
				Task, State string
				Restores    []struct {
					Store   string
					Records int64
					Done    bool
				}
				Stores []struct {
					Name    string
					Entries int64
				}
			}
		}
		if err := json.Unmarshal([]byte(text), &got); err != nil || status != http.StatusOK {
			t.Fatalf("%d, %v: %s", status, err, text)
		}
		restored, entries := int64(0), int64(0)
		for _, task := range got.Tasks {
			for _, r := range task.Restores {
				restored += r.Records
			}
			for _, s := range task.Stores {
				entries += s.Entries
			}
		}
		want := []kolk.Notice{{Subject: "the disk", Problem: "it is <nearly> full", Remedy: "make room"}}
		if got.State != "running" || !got.Ready || len(got.Tasks) != 2 || restored != 3 || entries != 3 ||
			!slices.Equal(got.Notices, want) || !strings.Contains(text, `"Kind": "damage"`) {
			t.Errorf("%s", text)
		}
	})
}

func TestHealthAsText(t *testing.T) {
	h := kolk.Health{
		State: kolk.Restoring, Since: time.UnixMilli(0), Err: errors.New("none"), Notices: []kolk.Notice{{"topic words", "late", "wait"}},
		Tasks: []kolk.TaskHealth{{
			Task: "0_1", State: kolk.TaskRestoring, StreamTime: time.Date(12345, 1, 2, 3, 4, 5, 6e6, time.UTC),
			Slowest: &kolk.SlowPartition{Topic: "words", Behind: 90*time.Second + time.Microsecond},
			Dropped: map[string]int64{"late": 2, "ahead": 1}, HotKeys: []kolk.HotKey{{Key: "\xff", Share: 0.5}},
		}},
	}
	text, err := json.Marshal(h, kolk.HealthFormat([]notice.Notice{
		{Kind: notice.Keys, Subject: "topic words", Problem: "late", Remedy: "wait"}}))
	const want = `{
  "State": "restoring",
  "Since": "1970-01-01T00:00:00.000Z",
  "Notices": [
    {
      "Subject": "topic words",
      "Problem": "late",
      "Remedy": "wait",
      "Kind": "keys"
    }
  ],
  "Tasks": [
    {
      "Task": "0_1",
      "State": "restoring",
      "StreamTime": "12345-01-02T03:04:05.006Z",
      "Slowest": {
        "Topic": "words",
        "Behind": "1m30s"
      },
      "Dropped": {
        "ahead": 1,
        "late": 2
      },
      "HotKeys": [
        {
          "Key": "` + "\uFFFD" + `",
          "Share": 0.5
        }
      ]
    }
  ]
}`
	if string(text) != want || err != nil {
		t.Errorf("got %s, %v; want %s", text, err, want)
	}
}
