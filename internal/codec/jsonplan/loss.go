package jsonplan

import "slices"

// MayLoseFields reports whether the type has a field that is not written, or a part whose trip is
// not known, such as one with a marshaler. It is false for a nil plan.
func (p *Plan) MayLoseFields() bool {
	if p == nil {
		return false
	}
	t := p.NewTrip()
	return t == nil || t.root.losesFields()
}

func (s *step) losesFields() bool {
	if s.elem != nil {
		return s.elem.losesFields()
	}
	return slices.ContainsFunc(s.parts, func(p part) bool { return p.step == nil || p.step.losesFields() })
}
