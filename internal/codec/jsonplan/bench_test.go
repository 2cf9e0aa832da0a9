package jsonplan

import (
	"encoding/json/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// BenchmarkPlan compares a plan with json/v2 on values like those of Nexmark.
func BenchmarkPlan(b *testing.B) {
	type bid struct {
		Auction int64  `json:"auction"`
		Bidder  int64  `json:"bidder"`
		Price   int64  `json:"price"`
		Channel string `json:"channel"`
		URL     string `json:"url"`
		At      int64  `json:"date_time"`
		Extra   string `json:"extra"`
	}
	type event struct {
		Person, Auction *struct{ ID int64 } `json:",omitempty"`
		Bid             *bid                `json:",omitempty"`
	}
	type key struct {
		Channel     string
		Day, Bidder int64
	}
	one := bid{1107, 1001, 73134520, "channel-7568",
		"https://example.org/rswp/bsu/_gzj/item.htm?query=1&channel_id=163053568", 1798222000123, strings.Repeat("x", 80)}
	ten, counts := slices.Repeat([]bid{one}, 10), map[int64]int64{}
	for i := range int64(100) {
		counts[1000+7*i] = i
	}
	for name, v := range map[string]any{
		"event": &event{Bid: &one}, "key": &key{"channel-7568", 20812, 1001}, "slice": &ten, "map": &counts,
	} {
		text, _ := json.Marshal(v, Defaults)
		in, buf := reflect.ValueOf(v), []byte(nil)
		p, out := Of(in.Type().Elem()), reflect.New(in.Type().Elem())
		run := func(what string, f func() error) {
			b.Run(name+"/"+what, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					out.Elem().SetZero()
					if err := f(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		run("decode/v2", func() error { return json.Unmarshal(text, out.Interface(), Defaults) })
		run("decode/plan", func() error { return p.Decode(text, out.UnsafePointer(), Strict) })
		run("encode/v2", func() (err error) { buf, err = json.Marshal(v, Defaults); return err })
		run("encode/plan", func() (err error) { buf, err = p.Append(buf[:0], in.UnsafePointer()); return err })
	}
}
