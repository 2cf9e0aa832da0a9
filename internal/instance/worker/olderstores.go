package worker

// keepOlderStores makes the task commit which of its stores are older than their repartition
// topics. Only the offsets of the former topic show that, and brokers expire them.
func (o *opener) keepOlderStores() {
	for _, d := range o.sub.Stores {
		for clock, at := range o.env.Past.Older[d.Name] {
			if o.Carried().KeptTime(clock) != at {
				o.Carried().KeepTime(clock, at)
			}
		}
	}
}
