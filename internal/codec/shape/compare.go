package shape

import (
	"fmt"
	"slices"
)

// Loss is something that a type would drop or misread.
type Loss struct {
	Text    string // such as `field "Cents" is gone`
	Dropped string // the path of the member, if a declared removal would allow the loss
}

// LacksConversion is the loss of a type that is older than a conversion of its rows.
var LacksConversion = Loss{Text: "rows were written after a serde.Converted that this build lacks"}

// Losses returns what t would drop or misread in values that were written by stored.
func (t *Type) Losses(stored *Type) []Loss {
	removed := t.Removed
	for t.old != nil {
		marked := never
		for _, m := range t.marks {
			marked = max(marked, stored.writes(m))
		}
		if marked == always {
			break
		}
		if marked == sometimes {
			i := slices.IndexFunc(t.marks, func(m mark) bool { return stored.writes(m) == sometimes })
			return []Loss{{Text: subject(t.marks[i].name()) + " tells new rows from old ones, but old rows may have it too"}}
		}
		t, removed = t.old, slices.Concat(removed, t.old.Removed)
	}
	losses := comparison{was: stored, is: t, removed: removed}.run()
	if stored.Conversions > t.Conversions {
		losses = append(losses, LacksConversion)
	}
	return losses
}

// KeyLosses is Losses for keys. Rows are found by the bytes of their keys, so t must write the same
// bytes as stored, whatever t declares.
func (t *Type) KeyLosses(stored *Type) []Loss {
	return comparison{was: stored, is: t, isKey: true}.run()
}

// mostVisits limits under how many paths a pair of nodes is compared. Types that refer to each
// other have too many paths for all.
const mostVisits = 64

type comparison struct {
	was, is *Type
	isKey   bool
	removed []string
	open    [][2]int // the pairs of nodes on the present path
	visits  map[[2]int]int
	losses  []Loss
}

func (c comparison) run() []Loss {
	c.visits = make(map[[2]int]int)
	c.nodes(0, 0, "")
	return c.losses
}

func (c *comparison) add(path, format string, args ...any) {
	c.losses = append(c.losses, Loss{Text: subject(path) + " " + fmt.Sprintf(format, args...)})
}

func subject(path string) string {
	if path == "" {
		return "the type"
	}
	return fmt.Sprintf("field %q", path)
}

func (c *comparison) nodes(i, j int, path string) {
	was, is, pair := &c.was.Nodes[i], &c.is.Nodes[j], [2]int{i, j}
	if was.Kind == kindCustom || is.Kind == kindCustom || slices.Contains(c.open, pair) || c.visits[pair] == mostVisits {
		return
	}
	c.visits[pair]++
	c.open = append(c.open, pair)
	switch {
	case !holds(is, was) || c.isKey && is.Kind == kindFloat && was.String() != is.String():
		c.add(path, "was %v and is %v", was, is)
	case is.Kind == kindList:
		c.nodes(was.Elem, is.Elem, path)
	case is.Kind == kindObject:
		c.objects(was, is, path)
	}
	c.open = c.open[:len(c.open)-1]
}

// holds reports whether is has room for every value of was. It does not look at members and
// elements.
func holds(is, was *Node) bool {
	isInteger := was.Kind == kindInt || was.Kind == kindUint
	switch {
	case is.Kind == kindAny:
		return !isInteger || was.Size < 64 // numbers become float64
	case was.Null && !is.Null || was.Quoted != is.Quoted:
		return false
	case was.Kind != is.Kind:
		return isInteger && (is.Kind == kindInt || is.Kind == kindFloat) && is.Size > was.Size
	case is.Kind == kindList || is.Kind == kindBytes:
		return is.Size == 0 || is.Size == was.Size
	}
	return is.Size >= was.Size
}

func (c *comparison) objects(was, is *Node, path string) {
	if is.Elem != 0 && c.is.Nodes[is.Key].Kind != kindString {
		if len(was.Members) > 0 {
			c.add(path, "was %v and is a map whose keys are no strings", was)
		} else if was.Elem != 0 {
			c.nodes(was.Key, is.Key, path)
		}
	}
	for _, m := range was.Members {
		c.member(m.Node, is.reader(m.Name), join(path, m.Name))
	}
	if was.Elem != 0 && is.Elem != 0 {
		c.nodes(was.Elem, is.Elem, path)
	} else if was.Elem != 0 {
		c.member(was.Elem, 0, join(path, "*"))
	}
	if c.isKey {
		c.sameBytes(was, is, path)
	}
}

func (c *comparison) member(was, is int, path string) {
	if is != 0 {
		c.nodes(was, is, path)
	} else if !slices.Contains(c.removed, path) {
		c.losses = append(c.losses, Loss{Text: subject(path) + " is gone", Dropped: path})
	}
}

// sameBytes adds the changes that lose no member, but give a key other bytes.
func (c *comparison) sameBytes(was, is *Node, path string) {
	last := -1
	for _, m := range is.Members {
		i := slices.IndexFunc(was.Members, func(old Member) bool { return old.Name == m.Name })
		switch name := join(path, m.Name); {
		case i < 0 && m.Optional && !m.IfEmpty && !m.AnyCase:
		case i < 0:
			c.add(name, "is new")
		case i < last:
			c.add(name, "has moved")
		case m.Optional != was.Members[i].Optional || m.IfEmpty != was.Members[i].IfEmpty:
			c.add(name, "has gained or lost omitzero or omitempty")
		}
		last = max(last, i)
	}
}

// String describes the node for messages, without its members and elements.
func (n *Node) String() string {
	text := n.Kind
	if n.Size > 0 && (n.Kind == kindList || n.Kind == kindBytes) {
		text = fmt.Sprintf("%s of length %d", text, n.Size)
	} else if n.Size > 0 {
		text = fmt.Sprintf("%s%d", text, n.Size)
	}
	if n.Quoted {
		text = "quoted " + text
	}
	if n.Null {
		text += " or null"
	}
	return text
}
