//go:build scenarios

package rank

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/store/memstore"
)

// changelog has the last value of each name.
type changelog map[string][]byte

func (l changelog) restore(t *testing.T) Rows {
	r := RowsOf(rows.NewTable(&state.Decl{Name: "rows"}, state.Env{Backend: memstore.New()}))
	for name, value := range l {
		if err := r.Restore([]byte(name), value, 0); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// commit writes so many records of a commit at most, and returns how many more it may write.
func (l changelog) commit(t *testing.T, r Rows, most int) int {
	if err := r.Flush(func(name, value []byte, _ int64) error {
		if most--; most >= 0 {
			if l[string(name)] = bytes.Clone(value); value == nil {
				delete(l, string(name))
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	r.Committed()
	return most
}

// rowUpdate deletes its row if the score is negative.
type rowUpdate struct {
	row   string
	score int64
}

func (u rowUpdate) String() string { return fmt.Sprint(u.row, "=", u.score) }

// randomUpdates returns some updates, and applies them to table.
func randomUpdates(rnd *rand.Rand, keys int, table map[string]rowUpdate) (all []rowUpdate) {
	for range 1 + rnd.IntN(30) {
		u := rowUpdate{fmt.Sprint(rnd.IntN(keys)), rnd.Int64N(30) - 10}
		if table[u.row], all = u, append(all, u); u.score < 0 {
			delete(table, u.row)
		}
	}
	return all
}

func (u rowUpdate) rank(b *Board) {
	var order []byte
	if u.score >= 0 {
		order = Earliest(nil, u.score)
	}
	b.Seek([]byte("key"), 0)
	for i, to := b.Set(AppendID(nil, []byte(u.row)), order, []byte(u.String()), 0); i < to; i++ {
		value, _, _ := b.Ranked(i)
		b.SetSlot(i, value, 0)
	}
}

// At-least-once, a process may die after any record of a commit. The slots are written first.
func TestReplayRepairsABoardAfterAnyPartOfACommit(t *testing.T) {
	for seed := range uint64(12) {
		rnd, slots, index := rand.New(rand.NewPCG(seed, 1)), changelog{}, changelog{}
		n, keys, table := []int{1, 3, 20}[seed%3], []int{5, 90}[seed%2], map[string]rowUpdate{}
		for range 100 {
			var b *Board
			updates := randomUpdates(rnd, keys, table)
			for _, most := range []int{rnd.IntN(60), rnd.IntN(60), 1 << 20} {
				b = &Board{Slots: slots.restore(t), Index: index.restore(t), N: n}
				for _, u := range updates {
					u.rank(b)
				}
				index.commit(t, b.Index, slots.commit(t, b.Slots, most))
			}
			want := slices.SortedFunc(maps.Values(table), func(a, b rowUpdate) int {
				return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.row, b.row))
			})
			var got []string
			for slot := range n {
				if value, _, ok := b.Slot(slot); ok {
					got = append(got, string(value))
				}
			}
			if want = want[:min(n, len(want))]; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("seed %d: got %v, want %v", seed, got, want)
			}
		}
	}
}

func TestTallyCountsUpdatesThatComeAgainOnce(t *testing.T) {
	rnd, table, tally := rand.New(rand.NewPCG(1, 2)), map[string]rowUpdate{}, &Tally{Rows: changelog{}.restore(t)}
	tally.Seek([]byte("key"), 0)
	for range 200 {
		var got int64
		updates := randomUpdates(rnd, 30, table)
		for _, u := range slices.Concat(updates[:rnd.IntN(len(updates)+1)], updates) {
			var member []byte
			if u.score >= 0 {
				member = Earliest(nil, u.score)
			}
			got = tally.Set([]byte(u.row), member, 0)
		}
		members := map[int64]bool{}
		for _, u := range table {
			members[u.score] = true
		}
		if got != int64(len(members)) {
			t.Fatalf("got %d members, want %d", got, len(members))
		}
	}
}

// At-least-once, a process may die after any record of a commit. The last one may run exactly-once.
func TestReplayRepairsATallyAfterAnyPartOfACommit(t *testing.T) {
	rnd, table, log := rand.New(rand.NewPCG(1, 2)), map[string]rowUpdate{}, changelog{}
	for round := range 500 {
		var got int64
		updates := randomUpdates(rnd, 30, table)
		for _, most := range []int{rnd.IntN(60), rnd.IntN(60), 1 << 20} {
			tally := &Tally{Rows: log.restore(t), Stamp: NewStamp(most < 60 || round%10 < 9)}
			tally.Seek([]byte("key"), 0)
			for _, u := range updates {
				var member []byte
				if u.score >= 0 {
					member = Earliest(nil, u.score)
				}
				got = tally.Set([]byte(u.row), member, 0)
			}
			log.commit(t, tally.Rows, most)
		}
		members := map[int64]bool{}
		for _, u := range table {
			members[u.score] = true
		}
		if want := len(members); got != int64(want) || len(log) != len(table)+want+1 {
			t.Fatalf("round %d: got %d members and %d entries, want %d for %d rows", round, got, len(log), want, len(table))
		}
		if round%10 == 9 { // only a header that was written at-least-once is checked exactly-once
			tally := &Tally{Rows: log.restore(t), Stamp: NewStamp(true)}
			tally.Seek([]byte("key"), 0)
			tally.Set([]byte("none"), nil, 0)
			log.commit(t, tally.Rows, 1<<20)
		}
	}
}

func TestExactlyOnceRepairsTheFirstCommitOfATally(t *testing.T) {
	for most := range 4 {
		log := changelog{}
		for _, mayTear := range []bool{true, false} {
			tally := &Tally{Rows: log.restore(t), Stamp: NewStamp(mayTear)}
			tally.Seek([]byte("key"), 0)
			if got := tally.Set([]byte("row"), []byte("m"), 0); got != 1 {
				t.Errorf("%d members after %d records of a commit, want 1", got, most)
			}
			log.commit(t, tally.Rows, most)
		}
	}
}

// A scan would find the row that is written behind the tally's back.
func TestTallyScansAnEmptyGroupOnce(t *testing.T) {
	tally := &Tally{Rows: changelog{}.restore(t), Stamp: NewStamp(true)}
	tally.Seek([]byte("key"), 0)
	tally.Set([]byte("first"), []byte("m"), 0)
	tally.Set([]byte("first"), nil, 0)
	tally.set(tally.nameOf(tallyRow, []byte("unseen")), 0, []byte("other"), 0)
	if got := tally.Set([]byte("second"), []byte("m"), 0); got != 1 {
		t.Errorf("%d members, want 1", got)
	}
	for i := range 2 * mostLeaders / keySize {
		tally.Seek(fmt.Append(nil, i), 0)
		tally.Set([]byte("none"), nil, 0)
	}
	if len(tally.checked) > mostLeaders/keySize {
		t.Errorf("%d keys are in memory", len(tally.checked))
	}
}

// The commit has ended after the second row got the member m, but before the number of m was written.
func TestTallyKeepsAMemberWhoseOldNumberExpires(t *testing.T) {
	tally := &Tally{Rows: changelog{}.restore(t), Expires: true, Stamp: NewStamp(true)}
	tally.Seek([]byte("key"), 0)
	tally.Set([]byte("first"), []byte("m"), 1)
	tally.set(tally.nameOf(tallyRow, []byte("second")), 0, []byte("m"), 9)
	tally.Stamp = NewStamp(true)
	for _, name := range [][]byte{
		bytes.Clone(tally.nameOf(tallyMember, []byte("m"))), bytes.Clone(tally.nameOf(tallyRow, []byte("first"))),
	} {
		if got := tally.Expire(name); got != 1 {
			t.Errorf("%d members after %q has expired, want 1", got, name)
		}
		tally.set(name, 0, nil, 9)
	}
	if got := tally.Set([]byte("second"), nil, 9); got != 0 {
		t.Errorf("%d members without rows", got)
	}
}

func TestBoardForgetsKeysToStayWithinItsMemory(t *testing.T) {
	b := &Board{Slots: changelog{}.restore(t), Index: changelog{}.restore(t), N: 1}
	for i := range 2 * mostLeaders / 1000 {
		b.Seek(fmt.Appendf(nil, "%1000d", i), 0)
		b.Set(AppendID(nil, nil), Earliest(nil, 1), []byte("first"), 0)
	}
	if len(b.known) > mostLeaders/1000 {
		t.Errorf("it knows %d keys", len(b.known))
	}
	b.Seek(fmt.Appendf(nil, "%1000d", 0), 0)
	b.Set(AppendID(nil, []byte("b")), Earliest(nil, 2), []byte("second"), 0)
	if got, _, _ := b.Ranked(0); string(got) != "first" {
		t.Errorf("the best row of a forgotten key is %q", got)
	}
}
