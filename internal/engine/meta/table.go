package meta

// table has a row for each name in offset metadata. Encode, DecodeMeta, Restored and Backfilled go
// by it, and `go test ./internal/engine/meta -update` writes it into docs/stored-formats.md.
//
// A released row keeps its name and its encoding for ever. A new fact is best an entry or a mark:
// releases that do not know it drop it, so it is never stale. Its absence must be safe.
var table = []spec{
	{"/offset", entry, mayGo, newOffset, metaField(func(m *Meta) *Number { return &m.Source.Offset })},
	{"/anchor", entry, mayGo, kept, metaField(func(m *Meta) *Number { return &m.Source.Anchor })},
	{"/topic", entry, mayGo, newTopicID, metaField(func(m *Meta) *Number { return &m.Source.TopicID })},
	{"/first", entry, mayGo, kept, metaField(func(m *Meta) *Number { return &m.Source.FirstCount })},
	{"/loaded", entry, mayGo, kept, metaField(func(m *Meta) *Number { return &m.Source.LoadedCount })},
	{"/tasks", entry, spare, dropped, metaField(func(m *Meta) *Number { return &m.Source.TaskCount })},
	{"/began", entry, mayGo, droppedIfMoved, metaField(func(m *Meta) *Number { return &m.Source.Began })},
	{"/reset", entry, mayGo, kept, metaField(func(m *Meta) *Number { return &m.SetBy.Reset })},
	{"/restore", entry, mayGo, newStamp, metaField(func(m *Meta) *Number { return &m.SetBy.Restore })},
	{"/<other>", entry, mayGo, kept, home{entries: unknownEntries, api: "Unknown"}},
	{"<store>", entry, mayGo, kept, home{entries: finalEntries, api: "Finals", backfill: backfillFinals}},

	{":stream", clock, stays, kept, metaField(func(m *Meta) *Number { return &m.Times.Stream })},
	{":trusted", clock, stays, kept, metaField(func(m *Meta) *Number { return &m.Times.Trusted })},
	{":owed", clock, stays, kept, metaField(func(m *Meta) *Number { return &m.Times.Owed })},
	{":step:done", clock, stays, kept, metaField(func(m *Meta) *Number { return &m.Step.Done })},
	{":step:time", clock, stays, kept, metaField(func(m *Meta) *Number { return &m.Step.Time })},
	{":step:fired", clock, stays, kept, metaField(func(m *Meta) *Number { return &m.Step.Fired })},
	{":step:from", clock, stays, kept, metaField(func(m *Meta) *Number { return &m.Step.From })},
	{":step:offset", clock, stays, kept, metaField(func(m *Meta) *Number { return &m.Step.Offset })},
	{":step:<other>", clock, stays, kept, home{clock: laterStepClock, api: "Clocks"}},
	{":due:<store>", clock, stays, kept, home{clock: dueClock, api: "FormerHold"}},

	{":sent", carriedClock, stays, kept, home{clock: sentClock, api: "SentClock"}},
	{":idle", carriedClock, stays, kept, home{clock: idleClock, api: "IdleClock"}},
	{":at:<hash>", carriedClock, stays, kept, home{clock: bookmarkClock, api: "BookmarkClocks"}},
	{"/restored", carriedClock, stays, newTime, home{clock: restoredClock, api: "RestoredClock"}},
	{"/filled/<hash>", carriedClock, stays, kept, home{clock: filledClock, api: "BackfillClock",
		backfill: backfillStamps}},
	{"/moved", carriedClock, stays, kept, home{clock: movedClock, api: "GapMoved"}},
	{"/absent", carriedClock, stays, kept, home{clock: absentClock, api: "GapAbsent"}},
	{"/behind", carriedClock, stays, kept, home{clock: behindClock, api: "GapBehind"}},
	{"/unread", carriedClock, stays, kept, home{clock: unreadClock, api: "GapUnread"}},
	{"/changelog", carriedClock, stays, kept, home{clock: changelogClock, api: "GapChangelog"}},
	{"/copied", carriedClock, stays, kept, home{clock: copiedClock, api: "GapCopied"}},
	{"/removed/<hash>", carriedClock, stays, kept, home{clock: removedClock, api: "RemovedClock"}},
	{"/older/<hash>", carriedClock, stays, kept, home{clock: olderClock, api: "OlderClock"}},
	{"/inherited/<hash>", carriedClock, stays, kept, home{clock: inheritedClock, api: "InheritedClock"}},
	{"/load:<hash>", carriedClock, stays, kept, home{clock: loadClock, api: "LoadClock"}},
	{"/deletes:<hash>", carriedClock, stays, kept, home{clock: deletesClock, api: "DeletesClock"}},
	{"/lock:<command>", carriedClock, stays, kept, home{clock: lockClock, api: "Lock"}},
	{"//<slashes>", carriedClock, stays, kept, home{clock: paddingClock, api: "EncodeFull"}},
	{"<other>", carriedClock, stays, kept, home{clock: otherClock, api: "OperatorClock"}},

	{"watermark", mark, stays, kept, markField(func(m *Marks) *Number { return &m.Watermark })},
	{"calls", mark, stays, kept, markField(func(m *Marks) *Number { return &m.FirstCall })},
	{"lag", mark, stays, kept, markField(func(m *Marks) *Number { return &m.Lag })},
	{"lag-from", mark, stays, kept, markField(func(m *Marks) *Number { return &m.LagFrom })},
	{"overtaken", mark, stays, kept, markField(func(m *Marks) *Number { return &m.Overtaken })},
	{"nudged", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.Nudged })},
	{"advanced", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.Advanced })},
	{"trusted", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.Trusted })},
	{"end:input", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.End.Input })},
	{"end:goal", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.End.Goal })},
	{"end:depth", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.End.Depth })},
	{"end:planned", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.End.Planned })},
	{"place", mark, stays, placeForgotten, markField(func(m *Marks) *Number { return &m.Order.Place })},
	{"next place", mark, stays, dropped, markField(func(m *Marks) *Number { return &m.Order.NextPlace })},
	{"cut", mark, stays, dropped, markField(func(m *Marks) *Number { return &m.Order.Cut })},
	{"peeked", mark, stays, dropped, markField(func(m *Marks) *Number { return &m.Order.Peeked })},
	{"skew", mark, stays, kept, markField(func(m *Marks) *Number { return &m.Order.Skew })},
	{"sets back", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.Order.SetsBack })},
	{"disorder", mark, mayGo, kept, markField(func(m *Marks) *Number { return &m.Order.Disorder })},
	{"load", mark, stays, loadMoved, markField(func(m *Marks) *Number { return &m.LoadEnd })},

	{"hold:<topic>", mark, stays, unknownHold, home{mark: Hold, api: "Hold", owners: outputs, backfill: backfillHolds}},
	{"hold:/<node>", mark, mayGo, kept, home{mark: NodeHold, api: "NodeHold"}},
	{"sent:<processor>", mark, stays, kept, home{mark: SentTime, api: "SentTime"}},
	{"back:<processor>", mark, stays, kept, home{mark: SetBackTime, api: "SetBackTime"}},
	{"latest:<processor>", mark, stays, kept, home{mark: LatestTime, api: "LatestTime"}},
	{"end:/<processor>", mark, mayGo, kept, home{mark: LastTimer, api: "LastTimer"}},
	{"clock:<clock>", mark, mayGo, kept, home{mark: ClockTime, api: "ClockTime"}},
	{"due:<clock>", mark, mayGo, kept, home{mark: DueTime, api: "DueTime"}},
	{"idle:<clock>", mark, mayGo, kept, home{mark: IdleFrom, api: "IdleFrom"}},
	{"idled:<clock>", mark, mayGo, kept, home{mark: IdleTo, api: "IdleTo"}},
	{"lag:<clock>", mark, mayGo, kept, home{mark: ClockLag, api: "ClockLag"}},
	{"estimated:<clock>", mark, mayGo, kept, home{mark: Estimated, api: "Estimated"}},
	{"newest:<topic>", mark, mayGo, kept, home{mark: NewestTime, api: "NewestTime"}},
	{"lag:newest:<topic>", mark, mayGo, kept, home{mark: NewestLag, api: "NewestLag"}},
}

// spares leave out, in this order, what must not cost any other field its room, nor the positions
// theirs. A store without open windows is accepted, and the task count can be guessed. Each reports
// whether the metadata had something to leave out.
var spares = []func(*Meta) bool{(*Meta).dropOpenWindows, (*Meta).dropSpareEntries}
