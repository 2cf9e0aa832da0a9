package overview

import (
	"context"
	"maps"
	"net/http"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/rebalance"
	"github.com/kolkstreams/kolk/topology"
)

// server answers for an instance. It sends requests only while somebody looks.
type server struct {
	Reader
	app      *kolk.App
	inside   *host.Inside
	settings instance.Config
	topology Topology
	hidden   error // why keys and values of records are not shown; nil if they are
	meter    *meter
	samples  map[string][]sample // by instance, also if it is gone; only history uses it
	peaks    peaks
	heir     lastHeir // only status uses it

	mu    sync.Mutex
	peers []rebalance.Peer // of the last assignment
	gone  []Instance
	own   string // see id
}

// Mount adds the JSON routes to an App that does not run yet.
//
// Under /kolk/api/v1/, status has the JSON of the command, history the metrics of the last ten
// minutes, topology the nodes and edges, records?topic=NAME a topic's latest records, and
// dead-letters the newest 50 dead letters. Responses are cached for a second, and can take about
// four seconds if brokers or peers do not answer. History and the counts of failed records are lost
// when their instance ends, and history has the lag of tasks that do not run only while somebody
// looks.
func Mount(app *kolk.App, top *topology.Topology, access kolk.HTTP, command func(...string) string) {
	s := &server{app: app, inside: host.Of(app), meter: newMeter(), samples: make(map[string][]sample)}
	s.settings = s.inside.Settings()
	s.hidden = serve.Config(access).RecordsHidden()
	s.Reader = Reader{s.settings.Application, serve.NewClient(serve.Config(access)), command, 2 * time.Second}
	s.topology = TopologyOf(top, s.Application)
	s.inside.Beside = append(s.inside.Beside, s.run)
	for path, answer := range map[string]func(context.Context) (any, error){
		"status":           func(ctx context.Context) (any, error) { return s.status(ctx), nil },
		"history":          func(ctx context.Context) (any, error) { return s.history(ctx), nil },
		"topology":         func(context.Context) (any, error) { return s.picture(), nil },
		"instance":         func(context.Context) (any, error) { return s.report(), nil },
		"instance/history": func(context.Context) (any, error) { return s.ownHistory(), nil },
	} {
		s.inside.Mount(serve.Route{Pattern: "GET " + api + path, Handler: cached(time.Second, answer), Added: true})
	}
	s.inside.Mount(serve.Route{Pattern: "GET " + api + "dead-letters", Handler: cached(4*time.Second, s.letters),
		Added: true})
	s.inside.Mount(serve.Route{Pattern: "GET " + api + "records", Handler: s.records(), Added: true,
		Check: func(*http.Request) error { return s.hidden }})
}

// picture is made for each request, because sinks are attached after Mount.
func (s *server) picture() Topology { return s.topology.withSinks(s.inside.Snapshot().Sinks) }

// cached returns a handler whose requests share one answer for a while.
func cached(d time.Duration, answer func(context.Context) (any, error)) http.Handler {
	var (
		turn  = make(chan struct{}, 1) // has an element while the others are used
		until time.Time
		body  []byte
		err   error
	)
	get := func(ctx context.Context) ([]byte, error) {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if !time.Now().Before(until) {
			var v any
			if v, err = answer(context.WithoutCancel(ctx)); err == nil { // others wait for it too
				body, err = Marshal(v)
			}
			until = time.Now().Add(d)
		}
		return body, err
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := get(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(body) // an error means that nobody waits for the answer
	})
}

// run takes samples until ctx ends.
func (s *server) run(ctx context.Context) {
	defer s.HTTP.Close()
	for retry.Sleep(ctx, time.Until(time.Now().Add(time.Second).Truncate(sampleEvery).Add(sampleEvery))) {
		s.meter.sample(s.inside.Snapshot)
		s.group()
	}
}

// group returns the members of the last assignment, and those that have left lately.
func (s *server) group() ([]rebalance.Peer, []Instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.peers
	if in := s.inside.Instance(); in != nil {
		s.own = in.Process()
		if peers := in.Peers(); len(peers) > 0 {
			s.peers = peers
		}
	}
	for _, p := range before {
		s.gone = append(s.gone, Instance{ID: p.Process, Name: nameOf(p.Host, p.Process), URL: p.Host, State: "gone",
			Since: time.Now().UTC(), Detail: "none"})
	}
	s.gone = slices.DeleteFunc(s.gone, func(in Instance) bool {
		return time.Since(in.Since) > remembered ||
			slices.ContainsFunc(s.peers, func(p rebalance.Peer) bool { return p.Process == in.ID })
	})
	return s.peers, slices.Clone(s.gone)
}

// version names kolk's version, and the program's if Go has stamped one.
var version = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version + ", kolk " + kolk.Version
	}
	return "kolk " + kolk.Version
})

func (s *server) report() instanceReport {
	r := reportOf(s.app.Health())
	s.meter.complete(&r, s.inside.Snapshot)
	r.Instance.ID = s.id()
	r.Instance.Name, r.Instance.Version, r.Instance.Topology = s.settings.InstanceID, version(), s.topology.ID
	if c := s.kafka(); c != nil {
		r.DeadLetters, r.Sorting = c.DeadLetters, sortingOf(c.Graph, c.Application)
	}
	_, r.Gone = s.group()
	return r
}

// kafka returns nil until the instance has started.
func (s *server) kafka() *admin.Client {
	if in := s.inside.Instance(); in != nil {
		return admin.Of(in.Cluster(), s.settings.OnDecode.Topic, s.settings.OnProcess.Topic, s.settings.OnProduce.Topic)
	}
	return nil
}

// notStarted stands for the id of an instance that has none yet.
const notStarted = "starting"

func (s *server) status(ctx context.Context) *Status {
	f, c := &facts{application: s.Application}, s.kafka()
	if c != nil {
		f.readGroup(ctx, c, 0, s.Within)
		f.heir = s.findHeir(ctx, c)
	}
	if f.kafkaErr != nil || f.isRebalancing {
		f.members = s.lastMembers(subsOf(c))
	}
	own := s.report()
	i := slices.IndexFunc(f.members, func(m member) bool { return m.id() == own.Instance.ID })
	if i < 0 {
		i, f.members = len(f.members), append(f.members, member{Member: admin.Member{ID: notStarted,
			Description: rebalance.Description{Process: own.Instance.ID, Host: own.Instance.URL}}})
	}
	f.members[i].report = own
	out := s.finish(ctx, f, c)
	out.ServedBy, out.Topology = f.members[i].id(), s.topology.ID
	s.peaks.note(out)
	return out
}

// lastHeir is the heir that was found for a generation of the role.
type lastHeir struct {
	pause.Heir
	generation int
	until      time.Time
}

// findHeir keeps its answer for a while, because each heir is read with new clients.
func (s *server) findHeir(ctx context.Context, c *admin.Client) pause.Heir {
	in := s.inside.Instance()
	if in == nil { // it has stopped during the request
		return s.heir.Heir
	}
	role := in.Pauses().Role
	if role.Generation != s.heir.generation || time.Now().After(s.heir.until) {
		ctx, cancel := context.WithTimeout(ctx, s.Within)
		defer cancel()
		heir, lasts := pause.LastHeir(ctx, c.Cluster, role), time.Minute
		if !heir.IsFinal() {
			lasts = 10 * time.Second
		}
		s.heir = lastHeir{heir, role.Generation, time.Now().Add(lasts)}
	}
	return s.heir.Heir
}

// lastMembers stands in for the group while the brokers do not describe it.
func (s *server) lastMembers(subs []rebalance.SubTopology) (all []member) {
	peers, _ := s.group()
	for _, p := range peers {
		var m member
		m.Process, m.Host = p.Process, p.Host
		for _, sub := range subs {
			for _, topic := range sub.Topics {
				for _, partition := range p.Active[topic] {
					m.Tasks = append(m.Tasks, rebalance.TaskID{Sub: sub.ID, Partition: partition})
				}
			}
		}
		all = append(all, m)
	}
	return all
}

func (s *server) history(ctx context.Context) History {
	ctx, cancel := context.WithTimeout(ctx, s.Within)
	defer cancel()
	now := time.Now()
	peers, _ := s.group()
	got := make([]ownHistory, len(peers))
	var all sync.WaitGroup
	own := s.ownHistory()
	for i, p := range peers {
		if p.Host != "" && p.Process != own.ID {
			all.Go(func() {
				if s.HTTP.JSON(ctx, p.Host, api+"instance/history", &got[i]) != nil || got[i].ID != p.Process {
					got[i] = ownHistory{} // the status says why
				}
			})
		}
	}
	all.Wait()
	for _, h := range append(got, own) {
		if h.ID != "" {
			s.samples[h.ID] = h.Samples
		}
	}
	maps.DeleteFunc(s.samples, func(_ string, all []sample) bool {
		return len(all) == 0 || all[len(all)-1].Time < now.Add(-remembered).Unix()
	})
	h := historyOf(s.samples, now)
	s.peaks.raise(&h)
	return h
}

// ownHistory is the history of one instance.
type ownHistory struct {
	ID      string   `json:"id"`
	Samples []sample `json:"samples"`
}

func (s *server) ownHistory() ownHistory { return ownHistory{s.id(), s.meter.history()} }

// id is empty until the instance has started. It stays for requests that outlast the instance.
func (s *server) id() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if in := s.inside.Instance(); in != nil {
		s.own = in.Process()
	}
	return s.own
}
