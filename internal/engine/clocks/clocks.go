package clocks

// Clocks has the event time of one task. Its methods are for the task, and call the package's types
// in the right order. It must not be copied after Open.
type Clocks struct {
	host
	sources sources
	agenda  agenda
	places  places
	limits  limits
	goals   goals
}

// Open makes the clocks and watermarks that outlive the operators. The other parts must be open.
func (cs *Clocks) Open(c Config) {
	cs.host = newHost(c)
	cs.sources.open(&cs.host)
	cs.agenda.open(&cs.host, &cs.sources, &cs.limits.least)
	cs.places.open(&cs.host, &cs.sources, &cs.agenda)
	cs.limits.open(&cs.host, &cs.sources, &cs.agenda)
	for _, n := range cs.sub.Nodes {
		if n.IsProcessor {
			g := cs.limits.addGate("/"+n.Name, n, n.Stores, cs.env.Plan.OfProcessor(cs.sub, n))
			g.attach(cs.agenda.addProcessorClock(n, g.link(), &g.limit))
		}
	}
	cs.goals = goals{host: &cs.host, sources: &cs.sources, agenda: &cs.agenda, places: &cs.places, limits: &cs.limits}
	cs.goals.openEnding()
	cs.MarkCommitted()
}

// View returns the clocks as reports see them.
func (cs *Clocks) View() View { return View{&cs.host, &cs.sources, &cs.agenda, &cs.limits, &cs.goals} }

// ForgetOperators is called before the operators are built, also for the first time.
func (cs *Clocks) ForgetOperators() {
	for slot, d := range cs.sub.Stores {
		if d.TTL > 0 {
			cs.ensureStoreClock(slot)
		}
	}
	cs.agenda.forgetOperators()
	cs.places.forgetPlace()
	cs.goals.forgetLedClocks()
}

func (cs *Clocks) ensureStoreClock(slot int) {
	if cs.agenda.storeClocks[slot] != nil {
		return
	}
	name := cs.sub.Stores[slot].Name
	g := cs.limits.addGate(name, cs.agenda.writerOf(name), []string{name}, cs.env.Plan.OfStore(cs.sub, name))
	g.attach(cs.agenda.addStoreClock(slot, g.link(), &g.limit))
}

// Bind is called when the operators are built. Until the task has started, the stores expire their
// entries by the committed clocks, which a restore needs. isRebuilt says that it has started.
func (cs *Clocks) Bind(isRebuilt bool) {
	for slot, d := range cs.sub.Stores {
		lacksClock := d.HasRetention() && cs.agenda.writers[slot] == nil
		if lacksClock || cs.env.Plan.IsReadLater(cs.sub, d.Name) {
			cs.ensureStoreClock(slot)
		}
	}
	cs.agenda.holdDeletes()
	cs.agenda.sortOperators()
	cs.limits.connectClocks()
	cs.bindItems()
	cs.agenda.yieldAll()
	if isRebuilt {
		cs.agenda.expireByClocks()
	} else {
		cs.agenda.expireByCommittedTime()
	}
}

// bindItems is called when operators have registered items and holds.
func (cs *Clocks) bindItems() {
	cs.agenda.bindItemsToCalls()
	cs.limits.bindCallers()
	cs.limits.bindLimits()
	cs.agenda.findMeetings()
}

// InheritSteps is called once, before the operators begin for the first time. It continues with the
// results that the task of a former input has left between two steps.
func (cs *Clocks) InheritSteps() { cs.agenda.inheritSteps() }

// Begin is called when the operators have begun, which may have started timers.
func (cs *Clocks) Begin() {
	cs.bindItems()
	cs.goals.beginRound()
	cs.agenda.awaitBacklog()
	// The last commit may have no holds, or those of another partition, as after a restore. The
	// tasks downstream would then wait until the next record of this one.
	hasChanged := cs.limits.noteHolds()
	cs.noteChangeIf(hasChanged)
}

// NoteOutage says that the brokers have been away, so that records may be unread.
func (cs *Clocks) NoteOutage() { cs.agenda.awaitBacklog() }

// StreamTime returns the largest event time that the task has read, or the least limit of its
// clocks if that is earlier, in ms. It is -1 before the first record.
func (cs *Clocks) StreamTime() int64 { return cs.agenda.streamTime }

// CommittedTime returns the stream time of the last commit, in ms.
func (cs *Clocks) CommittedTime() int64 { return cs.agenda.committed.stream }

// Unfinished reports whether the task is between two steps.
func (cs *Clocks) Unfinished() bool { return cs.agenda.steps.isUnfinished }

// WallPast returns the wall clock, or its last reading if that has reached a time already.
func (cs *Clocks) WallPast(at int64) int64 { return cs.sources.wallPast(at) }
