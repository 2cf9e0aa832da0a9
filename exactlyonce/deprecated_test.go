package exactlyonce

import (
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestDeprecatedTableKeepsItsWords(t *testing.T) {
	for want, r := range map[string]Row{
		"AddPartitionsToTxn|retry|skip|false":           Classify(ReqRegister, kerr.ConcurrentTransactions),
		"AddPartitionsToTxn|renew||true":                Classify(ReqRegister, kerr.ProducerFenced),
		"TxnOffsetCommit|await generation|refuse|false": Classify(ReqTxnOffsetCommit, kerr.IllegalGeneration),
		"EndTxn commit|outcome unknown||false":          Classify(ReqEndCommit, io.EOF),
		"stage|replay||false":                           Classify(ReqStage, io.EOF),
	} {
		if got := fmt.Sprintf("%v|%v|%v|%v", r.Request, r.Meaning, r.Then, r.Fenced); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if !slices.Contains(Table(), r) {
			t.Errorf("Table lacks %+v", r)
		}
	}
	if r := Classify(200, io.EOF); r.Meaning != Fail {
		t.Errorf("an unknown request means %v, want fail", r.Meaning)
	}
}
