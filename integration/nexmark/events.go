package nexmark

import (
	"encoding/json/v2"
	"fmt"
	"iter"
	"math"
	"math/bits"
	"math/rand/v2"
	"time"

	model "github.com/kolkstreams/kolk/examples/nexmark"
)

// The proportions and the skew of Nexmark's events.
const (
	perSecond = 10_000 // events in a second of event time
	round     = 50     // events that have one person, then three auctions, then bids
	auctions  = 3      // in a round
	firstID   = 1000
	batch     = 100  // the first of each hundred persons or auctions is hot while it is the newest
	active    = 1000 // persons who sell and bid
	inFlight  = 100  // auctions that get bids
	lead      = 10   // ids that are used before their event
	channels  = 10_000
	sideRows  = 10_000 // of the table of q13
)

// Windows close only when later events come. So a minute of events is left out before each of the
// last three thousands.
const (
	leaps      = 3
	leapEvents = 1000
	leap       = 60 * perSecond
	fewest     = (leaps + 1) * leapEvents // events of an Input
)

// Input describes the events of a run. Equal Inputs have equal events.
type Input struct {
	Events int
	Seed   uint64
	Start  time.Time
}

// Event is a record of the input.
type Event struct {
	Time time.Time
	JSON []byte
}

// closed returns the time, in milliseconds, before which the results of windows are complete.
func (in Input) closed() int64 { return in.timeOf(int64(in.Events - leaps*leapEvents + leap/2)) }

func (in Input) timeOf(number int64) int64 { return in.Start.UnixMilli() + number*1000/perSecond }

// All returns the events in the order of their times.
func (in Input) All() iter.Seq[Event] {
	return func(yield func(Event) bool) {
		g := newGenerator(in.Seed)
		number := int64(0)
		for left := in.Events; left > 0; left-- {
			if left <= leaps*leapEvents && left%leapEvents == 0 {
				number += leap
			}
			at := in.timeOf(number)
			text, err := json.Marshal(g.event(number, at))
			if err != nil {
				panic(err) // only numbers and ASCII
			}
			if !yield(Event{time.UnixMilli(at), text}) {
				return
			}
			number++
		}
	}
}

type generator struct {
	*rand.Rand
	hot, cold []channel
}

type channel struct{ name, url string }

func newGenerator(seed uint64) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	url := func() string {
		return fmt.Sprintf("https://www.nexmark.com/%s/%s/%s/item.htm?query=1", g.word(5), g.word(5), g.word(5))
	}
	for _, name := range []string{"Google", "Facebook", "Baidu", "Apple"} {
		g.hot = append(g.hot, channel{name, url()})
	}
	for i := range channels {
		c := channel{fmt.Sprint("channel-", i), url()}
		if g.IntN(10) > 0 {
			c.url += fmt.Sprint("&channel_id=", bits.Reverse32(uint32(i)))
		}
		g.cold = append(g.cold, c)
	}
	return g
}

type event struct {
	Person  *model.Person  `json:",omitzero"`
	Auction *model.Auction `json:",omitzero"`
	Bid     *model.Bid     `json:",omitzero"`
}

// event makes the event of a number. The newest person and auction follow from the number.
func (g *generator) event(number, at int64) event {
	person, place := number/round, number%round
	auction := person*auctions + min(place, auctions) - 1
	switch {
	case place == 0:
		return event{Person: g.person(person, at)}
	case place <= auctions:
		return event{Auction: g.auction(auction, person, at)}
	}
	return event{Bid: g.bid(auction, person, at)}
}

func (g *generator) person(id, at int64) *model.Person {
	p := &model.Person{
		ID: firstID + id, Time: at,
		Name: g.oneOf("ada", "bruno", "chen", "dara", "emil", "fatima", "gus", "hana", "ivo", "june", "kofi") + " " +
			g.oneOf("abara", "berg", "costa", "dunn", "endo", "fox", "gray", "horvat", "iyer"),
		Email:      g.word(7) + "@" + g.word(5) + ".com",
		CreditCard: fmt.Sprintf("%04d %04d %04d %04d", g.IntN(1e4), g.IntN(1e4), g.IntN(1e4), g.IntN(1e4)),
		City:       g.oneOf("tucson", "fresno", "san diego", "nampa", "eugene", "salem", "tacoma", "spokane", "casper"),
		State:      g.oneOf("az", "ca", "id", "or", "wa", "wy"),
	}
	p.Extra = g.padding(200 - 8 - len(p.Name+p.Email+p.CreditCard+p.City+p.State))
	return p
}

func (g *generator) auction(id, person, at int64) *model.Auction {
	const lifetime = inFlight * round / auctions * 1000 / perSecond // ms, on average
	a := &model.Auction{
		ID: firstID + id, Item: g.word(20), Description: g.word(100), InitialBid: g.price(),
		Time: at, Expires: at + 1 + g.Int64N(2*lifetime),
		Seller: g.pick(person, active, 4), Category: 10 + g.Int64N(5),
	}
	a.Reserve = a.InitialBid + g.price()
	a.Extra = g.padding(500 - 48 - len(a.Item+a.Description))
	return a
}

func (g *generator) bid(auction, person, at int64) *model.Bid {
	from := g.cold
	if g.IntN(2) > 0 {
		from = g.hot
	}
	c := from[g.IntN(len(from))]
	return &model.Bid{
		Auction: g.pick(auction, inFlight, 2), Bidder: g.pick(person, active, 4), Price: g.price(),
		Channel: c.name, URL: c.url, Time: at, Extra: g.padding(100 - 32),
	}
}

// pick returns the hot id, or once in so many times any of the recent ones.
func (g *generator) pick(newest, recent int64, times int) int64 {
	if g.IntN(times) > 0 {
		return firstID + newest/batch*batch
	}
	oldest := max(newest+1-recent, 0)
	return firstID + oldest + g.Int64N(newest+1-oldest+lead)
}

// price returns cents, from a dollar to a million.
func (g *generator) price() int64 { return int64(math.Round(100 * math.Pow(10, 6*g.Float64()))) }

func (g *generator) oneOf(words ...string) string { return words[g.IntN(len(words))] }

func (g *generator) word(longest int) string { return g.letters(3 + g.IntN(longest-2)) }

// padding returns about n letters.
func (g *generator) padding(n int) string { return g.letters(n - n/5 + g.IntN(2*n/5+1)) }

func (g *generator) letters(n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = 'a' + byte(g.IntN(26))
	}
	return string(text)
}
