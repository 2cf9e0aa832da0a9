// Package roundtrips checks how long applications wait for distant brokers. It has only tests. They
// run in virtual time over an apptest.Link, where computing is free, so a duration divided by the
// link's round-trip time is the number of sequential round trips.
package roundtrips
