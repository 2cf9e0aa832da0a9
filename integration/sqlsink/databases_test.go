//go:build unix

package sqlsink

import (
	"database/sql"
	"regexp"
	"testing"

	"github.com/kolkstreams/kolk/integration/postgres"
	"github.com/kolkstreams/kolk/sqlsink"
)

// database is a product, with what it says in its own way.
type database struct {
	name, driver string
	start        func(*testing.T) server
	create       []string // the table copies, which refuses the value "bad"
	mend         string   // makes it take that value
	lock, unlock []string // keep other sessions from writing to it
	deferred     string   // ends a foreign key
	upsert       string   // ends an insert into sums
	options      string   // end a CREATE TABLE
	useUp        string   // leaves no value for column n of copies after its first row
	cases        map[string]func(*world)
}

// server is a database that runs. SQLite has neither kill nor restart.
type server struct {
	database
	newSchema     func(name string) (url string)
	kill, restart func()
}

var databases = []database{postgreSQL}

var postgreSQL = database{
	name: "PostgreSQL", driver: "pgx",
	start: func(t *testing.T) server {
		p := postgres.Start(t)
		return server{kill: p.Kill, restart: p.Restart, newSchema: func(name string) string {
			p.SQL("CREATE SCHEMA " + name)
			return p.URL() + "&search_path=" + name
		}}
	},
	create: []string{"CREATE TABLE copies (n serial, k text, v text CONSTRAINT good CHECK (v <> 'bad'))"},
	mend:   "ALTER TABLE copies DROP CONSTRAINT good",
	lock:   []string{"BEGIN", "LOCK TABLE copies"}, unlock: []string{"ROLLBACK"},
	deferred: "DEFERRABLE INITIALLY DEFERRED",
	upsert:   "ON CONFLICT (k) DO UPDATE SET total = sums.total + 1",
	useUp:    "ALTER SEQUENCE copies_n_seq MINVALUE 0 MAXVALUE 1",
	cases: map[string]func(*world){"unknown commits": unknownCommits, "compaction": compaction, "no serial": noSerial,
		"repeatable read": deadlocksUnderRepeatableRead, "a serialization failure": besideBusyInstance("40001", "1"),
		"a deadlock under repeatable read": besideBusyInstance("40P01", "2"), "a lagging replica": laggingReplica,
		"attached twice": attachedTwice, "an empty registry": emptyRegistry,
		"upsert of a time as date": upsertOfTimeAsDate, "upsert of arrays": inEachMode(upsertOfArrays),
		"upsert with an AFTER trigger": afterTriggerSeesNoLaterRow, "upsert of a child first": upsertOfChildBeforeParent,
		"upsert with a STABLE function":   stableFunctionSeesEarlierRows,
		"upsert of an array of a domain":  upsertOfArrayOfDomain,
		"upsert locks only its partition": upsertLocksOnlyItsPartition,
		"upsert with a failed type query": upsertReportsFailedTypeQuery,
	},
}

// onEach runs a test on one database after the other.
func onEach(t *testing.T, test func(*testing.T, server)) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			s := d.start(t)
			s.database = d
			test(t, s)
		})
	}
}

// newSink gives the statements the placeholders of a driver.
func newSink(driver string, db *sql.DB, name string, c sqlsink.Config[string, string]) *sqlsink.Sink {
	if numbered := regexp.MustCompile(`\$\d`); driver != "pgx" {
		c.Statement, c.Delete = numbered.ReplaceAllString(c.Statement, "?"), numbered.ReplaceAllString(c.Delete, "?")
	}
	return must(sqlsink.New(db, topic(name), c))
}
