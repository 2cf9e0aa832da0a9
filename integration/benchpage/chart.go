package benchpage

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// The layout of the chart, in pixels.
const (
	width, margin       = 900, 14
	plotLeft, plotRight = 250.0, 580.0
	plotTop, rowHeight  = 72, 20
)

// The chart has its own background, because a site's theme may differ from the system's.
const chartStyle = `<style>
svg { font: 13px Helvetica, Arial, sans-serif }
rect { fill: #fff } text { fill: #1f2328 } line { stroke: #d8dee4 } .one { stroke: #1f2328 }
circle { fill: #0969da; fill-opacity: .65 } .worse { fill: #bc4c00 }
.head { font-weight: bold } .middle { text-anchor: middle } .end { text-anchor: end }
@media (prefers-color-scheme: dark) {
  rect { fill: #0d1117 } text { fill: #e6edf3 } line { stroke: #30363d } .one { stroke: #e6edf3 }
  circle { fill: #58a6ff } .worse { fill: #ffa657 }
}
</style>
`

// chart draws every ratio as a dot on a log scale. Each group has a row, which names its worst.
func chart(ratios []ratio) string {
	low := min(slices.MinFunc(ratios, byValue).Value, 0.2) / 1.2
	high := max(slices.MaxFunc(ratios, byValue).Value, 3) * 1.2
	x := func(v float64) float64 { return plotLeft + (plotRight-plotLeft)*math.Log(v/low)/math.Log(high/low) }
	var grid, marks strings.Builder
	text := func(x float64, y int, class, s string) {
		fmt.Fprintf(&marks, "<text x='%.1f' y='%d' class='%s'>%s</text>\n", x, y+4, class, html.EscapeString(s))
	}
	line := func(x1, x2 float64, y1, y2 int, class string) {
		fmt.Fprintf(&grid, "<line x1='%.1f' x2='%.1f' y1='%d' y2='%d' class='%s'/>\n", x1, x2, y1, y2, class)
	}
	const title = "kolk's cost divided by the peer's, on a log scale. Each dot is one comparison."
	text(margin, 20, "head", title)
	text(x(1)-8, 48, "end", "← kolk is better")
	text(x(1)+8, 48, "worse", "kolk is worse →")
	text(plotRight+margin, plotTop, "head", "Worst of the row")
	y := plotTop
	for _, peer := range split(ratios, func(r ratio) string { return r.Peer }) {
		text(margin, y, "head", "Beside "+peer[0].Peer)
		for _, row := range split(peer, func(r ratio) string { return r.Group }) {
			y += rowHeight
			line(plotLeft, plotRight, y, y, "")
			text(margin, y, "", row[0].Group)
			for _, r := range row {
				fmt.Fprintf(&marks, "<circle cx='%.1f' cy='%d' r='4.5' class='%s'/>\n", x(r.Value), y, r.class())
			}
			worst := slices.MaxFunc(row, byValue)
			text(plotRight+margin, y, "head "+worst.class(), worst.String())
			text(plotRight+margin+42, y, worst.class(), worst.Label)
		}
		y += rowHeight + 8
	}
	for power := int(math.Floor(math.Log10(low))); math.Pow10(power) < high; power++ {
		for _, v := range []float64{math.Pow10(power), 3 * math.Pow10(power)} {
			if low <= v && v <= high {
				line(x(v), x(v), plotTop, y-margin, "")
				text(x(v), y, "middle", fmt.Sprintf("%.4g", v))
			}
		}
	}
	line(x(1), x(1), 40, y-margin, "one")
	return fmt.Sprintf("<svg xmlns='http://www.w3.org/2000/svg' width='%d' height='%d' viewBox='0 0 %[1]d %[2]d'>\n"+
		"<title>%s</title>\n%s<rect width='100%%' height='100%%' rx='6'/>\n%s%s</svg>\n",
		width, y+rowHeight, title, chartStyle, &grid, &marks)
}

func (r ratio) class() string {
	if r.Value > 1 {
		return "worse"
	}
	return ""
}

// split groups ratios by a name, in the order in which the names first occur.
func split(ratios []ratio, name func(ratio) string) (groups [][]ratio) {
	for _, r := range ratios {
		if i := slices.IndexFunc(groups, func(g []ratio) bool { return name(g[0]) == name(r) }); i >= 0 {
			groups[i] = append(groups[i], r)
		} else {
			groups = append(groups, []ratio{r})
		}
	}
	return groups
}
