package topology

import "strings"

// kindsOfOps has the kinds that do not follow from the prefix of an op.
var kindsOfOps = map[*op]string{
	opRelay: "branch", opOutput: "processor output", opKeyFilter: "filter", opBranch: "split",
	opProcess: "processor", opProcessValues: "processor", opInOrder: "in order", opLookUpAsync: "async lookup",

	opJoinBuffer: "join buffer", opJoinThis: "stream join", opJoinOther: "stream join",
	opOuterThis: "outer stream join", opOuterOther: "outer stream join",
	opTableJoinThis: "table join", opTableJoinOther: "table join", opTableMerge: "table join",
	opForeign: "foreign-key join", opResolve: "foreign-key join",

	opCogroup: "cogroup", opCogroupMerge: "cogroup", opPartials: "partial aggregate", opFinal: "final results",
	opMembers: "index", opExtreme: "min or max",
	opTop: "ranking", opTableTop: "ranking", opContenders: "ranking filter",
	opLists: "ranking lists", opFinalLists: "ranking lists",

	opTableSource: "table", opChanges: "changes", opSuppress: "suppress or throttle", opGroupRows: "group by",
}

// kind returns graph.Node.Operator.
func (x *op) kind() string {
	if kind, ok := kindsOfOps[x]; ok {
		return kind
	}
	_, word, _ := strings.Cut(strings.TrimSuffix(x.prefix, "-"), "-")
	return strings.ReplaceAll(plainWords.Replace(strings.ToLower(word)), "-", " ")
}
