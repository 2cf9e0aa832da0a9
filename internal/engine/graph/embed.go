package graph

// GraphField has the graph inside a topology.Topology.
type GraphField struct{ graph *Graph }

// GraphHolder is implemented by types that embed GraphField.
type GraphHolder interface{ graphField() *GraphField }

func (h *GraphField) graphField() *GraphField { return h }

// SetGraph puts a graph into a topology.
func SetGraph(t GraphHolder, g *Graph) { t.graphField().graph = g }

// GraphOf returns the graph inside a topology.
func GraphOf(t GraphHolder) *Graph { return t.graphField().graph }

// PolicyField has the policy inside a topology.Policy.
type PolicyField struct{ policy Policy }

func (h PolicyField) getPolicy() Policy { return h.policy }

// NewPolicyField returns a PolicyField with a policy.
func NewPolicyField(p Policy) PolicyField { return PolicyField{p} }

// PolicyOf returns the policy inside a topology.Policy. For the zero value it is Unset.
func PolicyOf(p interface{ getPolicy() Policy }) Policy { return p.getPolicy() }
