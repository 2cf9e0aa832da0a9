package nexmark

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var few = Input{Events: 5000, Seed: 1, Start: time.UnixMilli(1_700_000_000_000)}

func decoded(t *testing.T, in Input) (all []event) {
	t.Helper()
	for e := range in.All() {
		all = append(all, event{})
		if err := json.Unmarshal(e.JSON, &all[len(all)-1]); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func TestJudgeNoticesWrongResults(t *testing.T) {
	judge, err := StartJudge(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer judge.Close()
	var right []string // of q2
	for _, e := range decoded(t, few) {
		if b := e.Bid; b != nil && b.Auction%123 == 0 {
			right = append(right, fmt.Sprintf(`{"price":%d,"auction":%d}`, b.Price, b.Auction))
		}
	}
	check := func(values []string) (int, error) {
		q := Query{Name: "q2"}
		result := q.NewResult()
		for _, v := range values {
			result.Add(nil, []byte(v))
		}
		return judge.Check(t.Context(), q, few, result)
	}
	for _, values := range [][]string{right, {"[" + strings.Join(right, ",") + "]"}} {
		if rows, err := check(values); err != nil || rows != len(right) || rows < 2 {
			t.Fatalf("%d right rows: %d were compared, %v", len(right), rows, err)
		}
	}
	withFirst := func(row string) []string { return append([]string{row}, right[1:]...) }
	for name, c := range map[string]struct {
		values []string
		want   string
	}{
		"nothing":         {nil, fmt.Sprint(len(right), " rows missing")},
		"a row is lost":   {right[1:], "1 rows missing"},
		"a row is double": {append(slices.Clone(right), right[0]), "1 rows too many"},
		"another number":  {withFirst(strings.Replace(right[0], ":", ":1", 1)), "1 rows missing"},
		"another column":  {withFirst(strings.Replace(right[0], "price", "cost", 1)), "1 rows too many"},
		"no JSON":         {withFirst("[price"), "failed"},
	} {
		if _, err := check(c.values); !errors.Is(err, ErrWrong) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v; want a wrong result with %q", name, err, c.want)
		}
	}
}

func TestLastUpdateOfAKeyCounts(t *testing.T) {
	r := Query{updates: true}.NewResult()
	r.Add([]byte("a"), []byte("1"))
	r.Add([]byte("b"), []byte("2"))
	r.Add([]byte("a"), []byte("[3,4]"))
	r.Add([]byte("b"), nil)
	if got := fmt.Sprintf("%s", slices.Collect(r.rows)); got != "[3 4]" {
		t.Errorf("rows %s, want [3 4]", got)
	}
}

func TestEventsHaveNexmarksProportionsAndSkew(t *testing.T) {
	in := few
	in.Events = 20_000
	var persons, auctions, bids, hotAuction, hotBidder, hotChannel float64
	count := func(n *float64, is bool) {
		if is {
			*n++
		}
	}
	for _, e := range decoded(t, in) {
		count(&persons, e.Person != nil)
		count(&auctions, e.Auction != nil)
		if b := e.Bid; b != nil {
			bids++
			count(&hotAuction, b.Auction%100 == 0)
			count(&hotBidder, b.Bidder%100 == 0)
			count(&hotChannel, !strings.HasPrefix(b.Channel, "channel-"))
		}
	}
	got := fmt.Sprintf("%v %v %v %.1f %.1f %.1f", persons, auctions, bids, hotAuction/bids, hotBidder/bids,
		hotChannel/bids)
	if want := "400 1200 18400 0.5 0.8 0.5"; got != want {
		t.Errorf("persons, auctions, bids, and the shares of hot auctions, bidders and channels: %s, want %s", got, want)
	}
}
