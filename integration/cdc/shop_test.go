//go:build cdc

package cdc

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/integration/postgres"
)

var seed = flag.Uint64("seed", 1, "of the random changes")

// queries return the keys and values that the stores of examples/cdc must have.
var queries = map[string]string{
	"sales": `SELECT orders.id, format('{"Group":{"Day":"%s","Country":"%s"},"Cents":%s}', placed_at::date, country, trunc(100 * amount))
		FROM orders JOIN customers ON customers.id = customer_id`,
	"revenue": `SELECT format('{"Day":"%s","Country":"%s"}', placed_at::date, country),
		format('{"Orders":%s,"Cents":%s}', count(*), trunc(100 * sum(amount)))
		FROM orders JOIN customers ON customers.id = customer_id GROUP BY 1`,
}

func TestExampleEqualsSQLAfterAKill(t *testing.T) {
	program := filepath.Join(t.TempDir(), "cdc")
	if out, err := exec.Command("go", "build", "-C", "../../examples", "-o", program, "./cdc").CombinedOutput(); err != nil {
		t.Fatalf("build the example: %v\n%s", err, out)
	}
	s, db := startServers(t), postgres.Start(t)
	shop := shop{rand: rand.New(rand.NewPCG(*seed, 0)), exists: map[string]bool{}}
	db.SQL("CREATE TABLE customers (id int PRIMARY KEY, country text NOT NULL, note text)",
		`CREATE TABLE orders (id bigint PRIMARY KEY, customer_id int NOT NULL, amount numeric(12, 2) NOT NULL,
			placed_at timestamp NOT NULL)`)
	db.SQL(shop.changes(1000)...) // for the snapshot

	var connectors []connector
	var apps []*app
	for _, format := range formats {
		check(t, s.kafka.CreateTopics(t.Context(), 3, format+".public.orders"))
		check(t, s.kafka.CreateTopics(t.Context(), 2, format+".public.customers"))
		a := &app{format: format, dir: t.TempDir(), args: []string{"--brokers", s.kafka.Seeds()[0],
			"--application", "revenue-" + format, "--topic-prefix", format}}
		if format == "avro" {
			a.args = append(a.args, "--registry", s.registry.URL)
		}
		connectors, apps = append(connectors, connector{name: format, format: format}), append(apps, a)
	}
	connect := s.connect(t, db, connectors)
	startAndCompare := func(when string) {
		for _, a := range apps {
			a.address = "127.0.0.1:" + freePort(t)
			cmd := exec.Command(program, append(a.args, "--listen", a.address)...)
			cmd.Dir = a.dir
			a.process = start(t, cmd, os.Kill)
		}
		for _, a := range apps {
			for _, store := range []string{"sales", "revenue"} {
				want := db.SQL(queries[store])
				await(t, a.format+": store "+store, func() error { return a.compare(store, want) }, a.process, connect)
				t.Logf("%s, format %s: store %s equals SQL: %d rows", when, a.format, store, len(want))
			}
		}
	}
	startAndCompare("after the snapshot")

	// Each program is killed when it has committed some changes, and more have just been made.
	changes, before := shop.changes(10_000), db.SQL(queries["revenue"])
	for i, a := range apps {
		db.SQL(changes[2000*i:][:1000]...)
		await(t, a.format+": a commit", func() error {
			if err := a.compare("revenue", before); !errors.Is(err, errDiffers) {
				return errors.Join(errors.New("no change was seen"), err)
			}
			return nil
		}, a.process, connect)
		db.SQL(changes[2000*i+1000:][:1000]...)
		check(t, a.Kill())
	}
	db.SQL(changes[2000*len(apps):]...)
	startAndCompare(fmt.Sprintf("after %d changes and a kill", len(changes)))
}

// app is the example, reading one format.
type app struct {
	process
	format, dir, address string
	args                 []string
}

var errDiffers = errors.New("the store (+) differs from SQL (-)")

func (a *app) compare(store string, want []string) error {
	resp, err := (&http.Client{Timeout: time.Minute}).Get("http://" + a.address + "/stores/" + store + "?limit=10000")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return errors.Join(fmt.Errorf("%s: %.1000s", resp.Status, body), err)
	}
	var got []string
	for line := range bytes.Lines(body) {
		var entry map[string]jsontext.Value
		if err := json.Unmarshal(line, &entry); err != nil {
			return err
		}
		got = append(got, fmt.Sprintf("%s|%s", entry["key"], entry["value"]))
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(want, got) {
		return fmt.Errorf("%w:\n%.3000s", errDiffers, cmp.Diff(want, got))
	}
	return nil
}

// shop makes random statements that each change one row. Keys are used again after a delete, and
// some orders have no customer.
type shop struct {
	rand   *rand.Rand
	exists map[string]bool
}

func (s shop) changes(n int) (all []string) {
	const customers, orders = 200, 2000
	r := s.rand
	for range n {
		table, keys := "orders", orders
		columns := []string{"customer_id", "amount", "placed_at"}
		values := []any{r.IntN(customers), fmt.Sprint(r.IntN(1e9)-1e8, " / 100.0"),
			time.UnixMicro(1.7e15 + r.Int64N(30*86400e6)).UTC().Format("'2006-01-02 15:04:05.000000'")}
		insert := "INSERT INTO orders VALUES (%d, %v, %v, %v)"
		if r.IntN(5) == 0 {
			table, keys, columns = "customers", customers, []string{"country"}
			values, insert = []any{[]string{"'NL'", "'BE'", "'JP'", "'BR'"}[r.IntN(4)]}, "INSERT INTO customers VALUES (%d, %v)"
		}
		id, newID, column := r.IntN(keys), r.IntN(keys), r.IntN(len(columns))
		switch row, newRow := fmt.Sprint(table, id), fmt.Sprint(table, newID); {
		case !s.exists[row]:
			s.exists[row] = true
			all = append(all, fmt.Sprintf(insert, append([]any{id}, values...)...))
		case r.IntN(4) == 0:
			s.exists[row] = false
			all = append(all, fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, id))
		case !s.exists[newRow] && r.IntN(2) == 0:
			s.exists[row], s.exists[newRow] = false, true
			all = append(all, fmt.Sprintf("UPDATE %s SET id = %d WHERE id = %d", table, newID, id))
		default:
			all = append(all, fmt.Sprintf("UPDATE %s SET %s = %v WHERE id = %d", table, columns[column], values[column], id))
		}
	}
	return all
}
