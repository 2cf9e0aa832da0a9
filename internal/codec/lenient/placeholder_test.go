package lenient

import (
	"strings"
	"testing"
)

func TestPlaceholderIsFoundAtEveryPosition(t *testing.T) {
	texts := []string{placeholder, placeholder[1:], placeholder[:len(placeholder)-1], ""}
	for _, filler := range []string{"x", "_", "_value"} {
		padding := strings.Repeat(filler, 80)
		for before := range 80 {
			for after := range 30 {
				for _, text := range texts {
					src := padding[:before] + text + padding[:after]
					got := hasPlaceholder([]byte(src))
					if got != strings.Contains(src, placeholder) {
						t.Fatalf("%q: got %v", src, got)
					}
				}
			}
		}
	}
}

func BenchmarkPlaceholder(b *testing.B) {
	for name, text := range map[string]string{
		"short": `{"ID":"order-123456","Customer":"customer-4711","Cents":1999}`,
		"snake": `{"order_id":"order_123456","customer_id":"cus_4711","total_in_cents":1999,` +
			`"created_at":"2024-03-05T10:15:00Z","line_items":[{"item_name":"green tea"},{"item_name":"tea pot"}]}`,
		"long": strings.Repeat("abcdz", 200),
	} {
		b.Run(name, func(b *testing.B) {
			src := []byte(text)
			for b.Loop() {
				hasPlaceholder(src)
			}
		})
	}
}
