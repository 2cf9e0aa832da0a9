package everystate

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Build is a program with package cli and the topology of AddPayments.
type Build interface {
	// Start runs an instance, and returns when it has joined its group.
	Start(application string) (stop func())
	// Call runs a command for Driver.App, which must exit with code.
	Call(code int, args ...string)
}

// Scripts leave what commands store. Each has recordings, whose application has the script's name:
// see Has. due is when a timer of the wall clock fires, which must be after the script.
// A change of a script needs new recordings.
var Scripts = map[string]func(d *Driver, b Build, due time.Time){
	"letters": replayLetters,
	"cutover": cutOver,
	"reset":   reset,
	"poison":  failAtPoison,
	"ended":   runUntilEnd,
}

// DualRun returns the name of the version to which the script "cutover" gives the outputs.
func (d *Driver) DualRun() string { return d.App + "-dualrun-v2" }

// SendOne produces a record, whose time is given in seconds after the first input.
func (d *Driver) SendOne(topic, key, value string, second int) {
	d.ok(d.client.ProduceSync(d.ctx, &kgo.Record{Topic: d.App + "." + topic, Key: []byte(key), Value: []byte(value),
		Timestamp: epoch.Add(time.Duration(second) * time.Second)}).FirstErr())
}

// startPayments leaves an instance running with three dead letters, a timer of the wall clock, a
// window that is held back, and every kind of remark.
func startPayments(d *Driver, b Build, due time.Time) (stop func()) {
	d.SendOne("accounts", "ann", "+gold", 0)
	d.SendOne("payments", "ann", "p1", 1)
	d.SendOne("payments", "bob", "p2", 2) // has no account
	d.SendOne("alarms", "ann", due.UTC().Format(time.RFC3339), 0)
	d.SendOne("invoices", "ann", "i1", 1)
	d.SendOne("receipts", "ann", "r1", 2)
	d.SendOne("invoices", "bob", "i2", 8) // gets no receipt
	d.SendOne("invoices", "cat", "i3", 34)
	d.SendOne("receipts", "cat", "r3", 35)
	stop = b.Start(d.App)
	d.Settle()
	d.SendOne("invoices", "dan", "late", -100)
	for second := 3; second <= 5; second++ { // a transaction each, for the same offsets in every run
		d.SendOne("payments", "ann", fmt.Sprint("bad", second), second)
		d.Settle()
	}
	return stop
}

// replayLetters leaves one dead letter replayed, one dismissed, and one waiting. A pause keeps the
// replayed record unread.
func replayLetters(d *Driver, b Build, due time.Time) {
	stop := startPayments(d, b, due)
	b.Call(0, "pause", "--execute")
	b.Call(0, "dlq", "replay", d.App+".dead/0@0", "--execute")
	b.Call(0, "dlq", "dismiss", d.App+".dead/0@2", "--execute")
	stop()
}

func cutOver(d *Driver, b Build, due time.Time) {
	stopOld := startPayments(d, b, due)
	b.Call(0, "dualrun", "start", "v2", "--execute")
	stopNew := b.Start(d.DualRun())
	b.Call(0, "dualrun", "cutover", "v2", "--execute")
	stopOld()
	stopNew()
}

func reset(d *Driver, b Build, due time.Time) {
	stop := startPayments(d, b, due)
	stop()
	b.Call(0, "reset", "--execute")
}

func failAtPoison(d *Driver, b Build, due time.Time) {
	stop := startPayments(d, b, due)
	stop()
	d.SendOne("payments", "ann", "poison", 6)
	b.Call(1, "run")
}

func runUntilEnd(d *Driver, b Build, due time.Time) {
	stop := startPayments(d, b, due)
	stop()
	b.Call(0, "run", "--until-end")
}
