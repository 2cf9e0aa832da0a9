package graph

// Murmur2 is the hash that Partition uses.
var Murmur2 = murmur2
