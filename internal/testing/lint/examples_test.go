package lint

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// shared names the examples that show more than one function or method. The key is an example, and
// the value has the others that it shows, or that differ little from what it shows.
var shared = map[string]map[string]string{
	"window": {
		"Daily":      "Weekly Monthly Quarterly Yearly",
		"Spec_Grace": "Spec_Retain JoinSpec_Grace",
		"Sessions":   "SessionSpec_Grace SessionSpec_MaxLength SessionSpec_Retain",
		"Within":     "JoinSpec_Before JoinSpec_After",
		"KeySerde":   "SessionKeySerde Of Key_Start Key_End",
	},
	"store": {
		"After":        "Token_And",
		"Versions":     "Reverse",
		"NewKeyValue":  "Bound_Expect InMemory Changelog",
		"NewVersioned": "FiniteKeys",
		"NewMap":       "Map_Get Map_Put Map_Delete Map_Len Map_All Map_Clear",
		"NewList":      "List_Append List_At List_RemoveFirst List_RemoveLast List_Len List_All List_Backward List_Clear",
		"NewTimers":    "Timers_Set Timers_Get Timers_Cancel",
	},
	"processor": {
		"": "Context_Forward Timer_Stop Record_WithValue",
		"NewOutput": "Output_Name Record_WithKey FixedKeyContext_Forward FixedKeyContext_Record FixedKeyRecord_Key " +
			"FixedKeyRecord_NullKey FixedKeyRecord_WithValue",
		"Headers":         "Headers_Get Headers_With",
		"Headers_Without": "Headers_All",
	},
	"topology": {
		"":              "New NewTopic Topic_Name Builder_Stream Named",
		"Builder_Build": "Builder_Version Topology_Fingerprint",
		"Builder_Default": "Stream_WithKey Stream_WithValue Table_WithValue WindowStream_WithValue " +
			"WindowTable_WithValue",
		"Builder_DefaultJSON":    "JSONTopic",
		"Topic_PartitionedByKey": "Topic_PartitionedBy Stream_RepartitionBy",
		"Builder_StreamMatching": "At",
		"Topic_Record":           "Topic_Decode",
		"Topic_TimedBy":          "FillTime From Ago",
		"Topology_Mermaid":       "Topology_Describe Topology_DOT",

		"WindowStream_FilterValues": "WindowStream_FilterRecord WindowStream_FlatMap WindowStream_FlatMapValues " +
			"WindowStream_MapRecord WindowStream_MapRecordValues WindowStream_Merge WindowStream_Peek " +
			"WindowStream_SelectKey WindowStream_ToEach WindowStream_TryMapValues",

		"Grouped_Sliced":   "Sliced_Count Sliced_Reduce SlicedTable_Final",
		"Sliced_Aggregate": "SlicedTable_Store",

		"Stream_Filter":          "Stream_FilterValues Stream_To",
		"Stream_MapValues":       "Stream_MapWithKey",
		"Stream_MapRecordValues": "Stream_MapRecord",
		"Stream_TryMapValues":    "OnError DeadLetter",
		"Stream_Split":           "Split_Branch Split_Rest",
		"Stream_Process":         "Processed_Output",
		"Pattern": "First Pattern_Then Pattern_Next Pattern_ThenNot Pattern_Times Pattern_Optional " +
			"Pattern_Where Pattern_Within Pattern_Overlap Pattern_MaxPartial Match_At Match_Has Match_Times",

		"Stream_JoinTable":  "Stream_Repartition Builder_Table",
		"Stream_JoinGlobal": "Stream_LeftJoinGlobal Builder_GlobalTable GlobalTable_Store",
		"Stream_JoinAsOf":   "Stream_LeftJoinAsOf VersionedTable_Store",
		"Stream_LeftJoin":   "UnmatchedLate",

		"Grouped_Count":     "Stream_GroupBy Stream_GroupByKey Partitions",
		"Grouped_Aggregate": "Grouped_AggregateFrom",
		"Grouped_Cogroup": "Shared Cogrouped_And Cogrouped_Aggregate Cogrouped_Windowed Cogrouped_Sessions " +
			"WindowedCogroup_Aggregate SessionCogroup_Aggregate",

		"Table_Filter":        "Table_MapValues Table_MapWithKey Table_To SourceIsChangelog",
		"Table_Changes":       "Table_Stream",
		"Table_Throttle":      "Table_Suppress UntilTimeLimit MaxRecords MaxBytes StopWhenFull",
		"Table_Stored":        "Table_Store",
		"Table_Join":          "Table_LeftJoin Table_OuterJoin",
		"Table_GroupBy":       "GroupedTable_Count",
		"GroupedTable_Reduce": "GroupedTable_Aggregate",

		"Grouped_CountDistinct":      "Windowed_CountDistinct",
		"WindowTable_Regroup":        "GroupedWindowTable_CountDistinct",
		"Windowed_AggregateDistinct": "Grouped_AggregateDistinct Sets_Add",
		"Top":                        "Last Ranking_Slots Ranking_Lists",
		"WindowLast":                 "WindowTop WindowRanking_Slots WindowRanking_Final",
		"GroupedTable_Min":           "GroupedTable_Max",

		"WindowTable_Final": "Grouped_Windowed Windowed_Count",
		"WindowTable_To":    "WindowTable_OnCommit WindowTable_Throttle WindowStream_To",
		"WindowTable_Filter": "WindowTable_MapValues WindowTable_Stream WindowTable_Changes WindowStream_Filter " +
			"WindowStream_MapValues WindowStream_MapWithKey WindowStream_Map WindowStream_ByKey",
		"WindowTable_Join":   "WindowTable_LeftJoin WindowTable_OuterJoin WindowTable_Suppress UntilWindowCloses",
		"WindowTable_Store":  "WindowTable_Stored WindowTable_SessionStore",
		"Windowed_Aggregate": "Windowed_Reduce Windowed_AggregateFrom",
		"Grouped_Sessions":   "Sessions_Count Sessions_Reduce",
		"WindowKeyed":        "WindowKeyedTable",
	},
	"topology/topologytest": {
		"Driver_Send": "Driver_SendRecords",
		"": "New Must Driver_Input Driver_Output Driver_Commit Driver_Abort Driver_Crash Driver_Restart " +
			"Partitions Topic ManualCommit Input_Send Output_Take Output_Map " +
			"Output_Next Output_NextDeleted Output_None Driver_Store",
		"Driver_Advance": "StartAt Driver_At CloseIdle MaxIdle Input_SendAt",
		"Driver_Upgrade": "AllowMovedOffsets",
		"Driver_Drops": "Driver_DeadLetters Driver_Records Driver_Changelog MaxAhead " +
			"Input_SendBytes Input_SendNull Input_SendNullAt Input_SendRecord",
		"RandomSpeeds": "Driver_CatchUp",
	},
}

// callable returns the name under which an example shows a function, such as Stream_Filter. ok is
// false if users cannot call the function, or if it is a method that every Go programmer knows.
func callable(f *ast.FuncDecl) (name string, ok bool) {
	if !f.Name.IsExported() || slices.Contains([]string{"String", "Error", "Unwrap"}, f.Name.Name) {
		return "", false
	}
	if f.Recv == nil {
		return f.Name.Name, true
	}
	of := receiver(f.Recv.List[0].Type)
	return of + "_" + f.Name.Name, ast.IsExported(of)
}

// withoutExample returns what is wrong with the examples of a package. also is its entry in shared.
func withoutExample(files []source, also map[string]string) (wrong []string) {
	examples, shown, functions := make(map[string]bool), make(map[string]bool), make(map[string]bool)
	for _, s := range files {
		for _, d := range s.ast.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			if name, isExample := strings.CutPrefix(f.Name.Name, "Example"); s.test() {
				examples[name] = examples[name] || isExample
			} else if name, ok := callable(f); ok {
				functions[name] = true
			}
		}
	}
	for example, names := range also {
		if !examples[example] {
			wrong = append(wrong, "there is no Example"+example+", which others share")
		}
		for name := range strings.FieldsSeq(names) {
			if shown[name] = true; !functions[name] || examples[name] {
				wrong = append(wrong, name+" does not exist or has an example of its own: take it out of the list")
			}
		}
	}
	for name := range functions {
		if !examples[name] && !shown[name] {
			wrong = append(wrong, name+" has no example: write Example"+name+", or add it to an example in the list")
		}
	}
	slices.Sort(wrong)
	return wrong
}

func TestUsersFindAnExampleOfEverythingTheyCall(t *testing.T) {
	files := make(map[string][]source)
	for _, s := range sources(t) {
		files[s.dir()] = append(files[s.dir()], s)
	}
	for dir, also := range shared {
		for _, w := range withoutExample(files[dir], also) {
			t.Errorf("%s: %s", dir, w)
		}
	}
}

func TestWithoutExample(t *testing.T) {
	code := parsed(t, "p/p.go", "package p\n\nfunc (s Stream[K]) Filter() {}\n\nfunc (s *Stream[K]) Map() {}\n\n"+
		"func New() {}\n\nfunc (s Stream[K]) String() string\n\nfunc (hidden) Do() {}\n")
	examples := parsed(t, "p/p_test.go", "package p_test\n\nfunc ExampleStream_Filter() {}\n")
	for name, c := range map[string]struct {
		also map[string]string
		want string
	}{
		"none is shared": {nil, "New has no example: write ExampleNew, or add it to an example in the list|" +
			"Stream_Map has no example: write ExampleStream_Map, or add it to an example in the list"},
		"all are shared": {map[string]string{"Stream_Filter": "Stream_Map New"}, ""},
		"an example is missing": {map[string]string{"Stream_Filter": "Stream_Map", "Gone": "New"},
			"there is no ExampleGone, which others share"},
		"a function was deleted": {map[string]string{"Stream_Filter": "Stream_Map New Old"},
			"Old does not exist or has an example of its own: take it out of the list"},
	} {
		if got := strings.Join(withoutExample([]source{code, examples}, c.also), "|"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
