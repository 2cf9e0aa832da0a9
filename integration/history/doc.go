// Package history compares the final results of an application with those of a batch over the same
// records. The application starts for the first time on topics that have two hours of orders in 4
// partitions. It adds up the revenue by region, in windows of 5 minutes with 1 minute of grace.
// Each contender has three instances, which start some seconds apart while the orders are read. One
// instance is killed and started again.
//
// A second application joins orders with changing prices behind a repartition topic, in one
// instance. With kolk, each order must get the price of its time.
//
//	make history                  # kolk and Kafka Streams side by side on one topic
//	make history MODE=cases       # partitions that are empty, end early, begin late, or are written late
//	make history MODE=prices      # only the join
//	make history MODE=cost        # CPU time for a backlog, with the defaults and with NewUnordered
//	make history MODE=cost-live   # the same in steady traffic, and the delay of a result
//
// To compare two builds of kolk, make a contender of the old build first:
//
//	make contender OUT=/tmp/before
//	make history MODE=prices ARGS='-with before=/tmp/before'
package history
