// Package each has the Nexmark queries that look at each bid alone.
package each

import (
	"strings"
	"time"

	"github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Queries has the queries by name.
var Queries = map[string]func(nexmark.Job){"q0": q0, "q1": q1, "q2": q2, "q13": q13, "q14": q14, "q21": q21, "q22": q22}

// q0 passes bids on.
func q0(j nexmark.Job) {
	j.Bids[nexmark.Entry]().To(j.Output[nexmark.Entry](serde.None()))
}

type converted struct {
	Auction   int64   `json:"auction"`
	Bidder    int64   `json:"bidder"`
	Price     float64 `json:"price"`
	Time      int64   `json:"date_time"`
	Extra     string  `json:"extra"`
	TimeOfDay string  `json:"time_of_day,omitzero"` // q14
	Cs        *int    `json:"cs,omitzero"`          // q14
}

func inEuros(b nexmark.Entry) converted {
	return converted{Auction: b.Auction, Bidder: b.Bidder, Price: 0.908 * float64(b.Price), Time: b.Time, Extra: b.Extra}
}

// q1 converts prices from dollars to euros.
func q1(j nexmark.Job) {
	j.Bids[nexmark.Entry]().MapValues(inEuros).To(j.Output[converted](serde.None()))
}

// q2 selects the bids of some auctions.
func q2(j nexmark.Job) {
	type bid struct {
		Auction int64 `json:"auction"`
		Price   int64 `json:"price"`
	}
	j.Bids[bid]().FilterValues(func(b bid) bool { return b.Auction%123 == 0 }).To(j.Output[bid](serde.None()))
}

// q13 adds a value from a small table to each bid.
func q13(j nexmark.Job) {
	type enriched struct {
		nexmark.Offer
		Side string `json:"side"`
	}
	side := j.GlobalTable("side", topology.NewTopic(j.Side, serde.Int64(), serde.String()), store.FiniteKeys(10_000))
	j.Bids[nexmark.Offer]().
		JoinGlobal(side,
			func(_ nexmark.None, b nexmark.Offer) (int64, bool) { return b.Auction % 10_000, true },
			func(b nexmark.Offer, value string) enriched { return enriched{b, value} }).
		To(j.Output[enriched](serde.None()))
}

// q14 selects bids by price, and computes more columns.
func q14(j nexmark.Job) {
	j.Bids[nexmark.Entry]().
		MapValues(inEuros).
		FilterValues(func(b converted) bool { return b.Price > 1_000_000 && b.Price < 50_000_000 }).
		MapValues(func(b converted) converted {
			switch hour := time.UnixMilli(b.Time).UTC().Hour(); {
			case hour >= 8 && hour <= 18:
				b.TimeOfDay = "day"
			case hour <= 6 || hour >= 20:
				b.TimeOfDay = "night"
			default:
				b.TimeOfDay = "other"
			}
			b.Cs = new(strings.Count(b.Extra, "c"))
			return b
		}).
		To(j.Output[converted](serde.None()))
}

// visit is a bid with where it came from. The URL is read, and replaced by parts of it.
type visit struct {
	Auction   int64  `json:"auction"`
	Bidder    int64  `json:"bidder"`
	Price     int64  `json:"price"`
	Channel   string `json:"channel"`
	URL       string `json:"url,omitzero"`
	ChannelID string `json:"channel_id,omitzero"`
	Dir1      string `json:"dir1,omitzero"`
	Dir2      string `json:"dir2,omitzero"`
	Dir3      string `json:"dir3,omitzero"`
}

// q21 finds the id of a bid's channel, by the channel's name or in the URL.
func q21(j nexmark.Job) {
	known := map[string]string{"apple": "0", "google": "1", "facebook": "2", "baidu": "3"}
	j.Bids[visit]().
		MapValues(func(b visit) visit {
			if b.ChannelID = known[strings.ToLower(b.Channel)]; b.ChannelID == "" {
				_, rest, _ := strings.Cut(b.URL, "&channel_id=")
				b.ChannelID, _, _ = strings.Cut(rest, "&")
			}
			b.URL = ""
			return b
		}).
		FilterValues(func(b visit) bool { return b.ChannelID != "" }).
		To(j.Output[visit](serde.None()))
}

// q22 finds the first three directories of a bid's URL.
func q22(j nexmark.Job) {
	j.Bids[visit]().
		MapValues(func(b visit) visit {
			var parts [6]string
			copy(parts[:], strings.Split(b.URL, "/"))
			b.URL, b.Dir1, b.Dir2, b.Dir3 = "", parts[3], parts[4], parts[5]
			return b
		}).
		To(j.Output[visit](serde.None()))
}
