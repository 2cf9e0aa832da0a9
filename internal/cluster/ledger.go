package cluster

// LedgerSuffix follows the name of an application in that of its Ledger.
const LedgerSuffix = "-replayed-topic"

// Ledger returns the table that says which dead letters of an application were replayed.
func (c *Cluster) Ledger(app string) Table { return c.Table(app+LedgerSuffix, "replayed dead letters") }
