// Bank is a service that takes transfers, and answers each after its commit.
//
// The problem: a client must learn whether its transfer went through, and must be able to ask again
// after a timeout without paying twice. The handler sends the transfer under an idempotency key,
// and reads the receipt of this key with the token of Send. docs/requests.md explains the pattern.
//
//	go run ./bank dev --serve --listen 127.0.0.1:8080
//	curl -N localhost:8080/accounts/anna/events
//	curl localhost:8080/transfers -H 'Idempotency-Key: 1' -d '{"to":"anna","cents":500}'
//	curl localhost:8080/transfers -H 'Idempotency-Key: 2' -d '{"from":"anna","to":"bo","cents":70}'
package main

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"net/http"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type transfer struct {
	From  string `json:"from"` // empty for a deposit
	To    string `json:"to"`
	Cents int64  `json:"cents"`
}

type receipt struct {
	ID         string
	Transfer   transfer
	IsAccepted bool
}

const retryWithin = 24 * time.Hour

var (
	transfers = topology.NewTopic("transfers", serde.String(), serde.JSON[transfer]()) // by idempotency key
	balances  = store.NewKeyValue("balances", serde.String(), serde.Int64(), store.FiniteKeys(100_000))
)

// booking is one side of a transfer. Its records have the account as their key.
type booking struct {
	isDebit  bool
	balances store.KeyValue[string, int64]
}

func (b *booking) Init(ctx *processor.Context[string, receipt]) error {
	b.balances = ctx.Store(balances)
	return nil
}

func (b *booking) Process(ctx *processor.Context[string, receipt], r processor.Record[string, receipt]) error {
	t, next := r.Value.Transfer, r.Value.ID
	balance, _ := b.balances.Get(r.Key)
	if b.isDebit {
		next, r.Value.IsAccepted, t.Cents = t.To, t.From == "" || balance >= t.Cents, -t.Cents
	}
	if r.Value.IsAccepted && r.Key != "" {
		b.balances.Put(r.Key, balance+t.Cents)
	}
	ctx.Forward(r.WithKey(next))
	return nil
}

func bank() (*topology.Topology, store.KeyValueHandle[string, receipt], error) {
	b := topology.NewStrict(0) // the bank writes all its inputs itself, so nothing needs to wait
	b.Default(serde.JSON[receipt]())
	receipts := b.Stream(transfers).
		Deduplicate("seen", retryWithin, func(id string, _ transfer) string { return id }).
		Map(func(id string, t transfer) (string, receipt) { return t.From, receipt{ID: id, Transfer: t} }).
		Repartition("debits").
		Process("debit", func() *booking { return &booking{isDebit: true} }, balances).
		Repartition("credits").
		Process("credit", func() *booking { return new(booking) }, balances).
		ToTable("receipts", store.TTL(2*retryWithin)).
		Store()
	top, err := b.Build()
	return top, receipts, err
}

// teller has what the handlers need. An App gives it, and so does the Driver of a test.
type teller struct {
	send     func(context.Context, topology.Topic[string, transfer], string, transfer) (store.Token, error)
	receipts store.KeyValueReader[string, receipt]
	balances store.KeyValueReader[string, int64]
}

func (s teller) submit(ctx context.Context, id string, t transfer) (receipt, bool, error) {
	token, err := s.send(ctx, transfers, id, t)
	if err != nil {
		return receipt{}, false, err
	}
	return s.receipts.Get(store.After(ctx, token), id)
}

func (s teller) post(w http.ResponseWriter, r *http.Request) {
	var t transfer
	if err := json.UnmarshalRead(http.MaxBytesReader(w, r.Body, 1<<10), &t, json.RejectUnknownMembers(true)); err != nil {
		http.Error(w, "read the transfer: "+err.Error(), http.StatusBadRequest)
		return
	}
	id := fmt.Sprintf("%x", r.Header.Get("Idempotency-Key")) // a header may have bytes that JSON cannot store
	if id == "" || len(id) > 400 || t.To == "" || t.Cents < 1 || t.Cents > 1e9 {
		http.Error(w, `give an Idempotency-Key of up to 200 bytes, "to", and 1 to 1000000000 "cents"`, http.StatusBadRequest)
		return
	}
	switch got, ok, err := s.submit(r.Context(), id, t); {
	case err != nil:
		http.Error(w, "outcome unknown; try again with the same key: "+err.Error(), http.StatusServiceUnavailable)
	case !ok:
		http.Error(w, "the transfer was dropped; /health says why", http.StatusInternalServerError)
	case got.Transfer != t:
		http.Error(w, "the key belongs to another transfer", http.StatusUnprocessableEntity)
	case !got.IsAccepted:
		http.Error(w, "insufficient funds", http.StatusPaymentRequired)
	default:
		fmt.Fprintln(w, "accepted")
	}
}

// follow sends a balance as server-sent events.
func (s teller) follow(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	for balance, err := range store.Watch(r.Context(), s.balances, r.PathValue("account")) {
		if err != nil { // a browser connects again
			fmt.Fprintf(w, "event: error\ndata: %q\n\n", err)
			return
		}
		fmt.Fprintf(w, "data: %d\n\n", balance.Value)
		if http.NewResponseController(w).Flush() != nil {
			return
		}
	}
}

func (s teller) routes(handle func(string, http.Handler)) {
	handle("POST /transfers", http.HandlerFunc(s.post))
	handle("GET /accounts/{account}/events", http.HandlerFunc(s.follow))
}

func main() {
	top, receipts, err := bank()
	cli.Main(cli.Service{NoSideEffects: true, Topology: func() (*topology.Topology, error) { return top, err },
		Config: kolk.Config{Application: "bank", StateDir: "state", Brokers: []string{"localhost:9092"},
			HTTP: kolk.HTTP{Listen: "127.0.0.1:8080"}},
		Setup: func(_ context.Context, app *kolk.App) error {
			teller{app.Send[string, transfer], app.Store(receipts), app.Store(balances)}.routes(app.Handle)
			return nil
		},
	})
}
