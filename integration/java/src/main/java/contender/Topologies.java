package contender;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.time.Duration;
import org.apache.avro.generic.GenericRecord;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Aggregator;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.Suppressed.BufferConfig;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.ValueJoiner;
import org.apache.kafka.streams.kstream.WindowedSerdes;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;

/** The scenarios of the contract. */
final class Topologies {
    private static final Serde<String> KEY = Serdes.String();
    private static final Serde<byte[]> VALUE = Serdes.ByteArray();
    private static final Serde<Long> COUNT = Serdes.Long();

    static Topology build(String scenario, String[] in, String out) {
        StreamsBuilder b = new StreamsBuilder();
        KStream<String, byte[]> input = scenario.equals("avro") ? null : b.stream(in[0], Consumed.with(KEY, VALUE));
        switch (scenario) {
            case "count", "count-cached" ->
                grouped(input).count(Materialized.as("counts")).toStream().to(out, Produced.with(KEY, COUNT));
            case "window" -> {
                Duration size = Duration.ofMinutes(1);
                grouped(input)
                    .windowedBy(TimeWindows.ofSizeAndGrace(size, Duration.ofSeconds(10)))
                    .count(Materialized.as("counts"))
                    .toStream()
                    .to(out, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, size.toMillis()), COUNT));
            }
            case "timed-sum" -> {
                Duration size = Duration.ofMinutes(1);
                grouped(input)
                    .windowedBy(TimeWindows.ofSizeAndGrace(size, Duration.ofSeconds(10)))
                    .aggregate(() -> 0L, (key, value, sum) -> sum + ByteBuffer.wrap(value).getLong(),
                        Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("sums").withKeySerde(KEY).withValueSerde(COUNT))
                    .toStream()
                    .to(out, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, size.toMillis()), COUNT));
            }
            case "timed-join-versioned" ->
                input.join(versioned(b, in[1]), Topologies::ids, withGrace()).to(out, Produced.with(KEY, VALUE));
            case "join", "timed-join" -> {
                KTable<String, byte[]> table = b.table(in[1], Consumed.with(KEY, VALUE), Materialized.as("table"));
                input.join(table, Topologies::ids, Joined.with(KEY, VALUE, VALUE)).to(out, Produced.with(KEY, VALUE));
            }
            case "timed-left-join-versioned" -> {
                ValueJoiner<byte[], byte[], Long> sides = (value, row) -> row == null ? 1L : 2L;
                input.leftJoin(versioned(b, in[1]), sides, withGrace()).to(out, Produced.with(KEY, COUNT));
            }
            case "left-join", "timed-left-join" -> {
                KTable<String, byte[]> table = b.table(in[1], Consumed.with(KEY, VALUE), Materialized.as("table"));
                ValueJoiner<byte[], byte[], Long> sides = (value, row) -> row == null ? 1L : 2L;
                input.leftJoin(table, sides, Joined.with(KEY, VALUE, VALUE)).to(out, Produced.with(KEY, COUNT));
            }
            case "ssjoin", "ssjoin-hour" -> {
                KStream<String, byte[]> right = b.stream(in[1], Consumed.with(KEY, VALUE));
                Duration apart = scenario.equals("ssjoin") ? Duration.ofSeconds(10) : Duration.ofHours(1);
                JoinWindows within = JoinWindows.ofTimeDifferenceAndGrace(apart, Duration.ofSeconds(30));
                ValueJoiner<byte[], byte[], byte[]> joiner = scenario.equals("ssjoin") ? Topologies::ids : Topologies::bothEnds;
                input.join(right, joiner, within, StreamJoined.with(KEY, VALUE, VALUE).withStoreName("join").withName("join"))
                    .to(out, Produced.with(KEY, VALUE));
            }
            case "tally", "tally-ends" -> {
                Aggregator<String, byte[], byte[]> step = scenario.equals("tally") ? Topologies::tally : Topologies::tallyEnds;
                grouped(input)
                    .aggregate(() -> new byte[8], step,
                        Materialized.<String, byte[], KeyValueStore<Bytes, byte[]>>as("rows").withKeySerde(KEY).withValueSerde(VALUE))
                    .toStream()
                    .mapValues(row -> ByteBuffer.wrap(row).getLong())
                    .to(out, Produced.with(KEY, COUNT));
            }
            case "tally-hour" -> {
                Duration size = Duration.ofHours(1);
                grouped(input)
                    .windowedBy(TimeWindows.ofSizeAndGrace(size, Duration.ofSeconds(10)))
                    .aggregate(() -> new byte[8], Topologies::tallyEnds,
                        Materialized.<String, byte[], WindowStore<Bytes, byte[]>>as("rows").withKeySerde(KEY).withValueSerde(VALUE))
                    .toStream()
                    .mapValues(row -> ByteBuffer.wrap(row).getLong())
                    .to(out, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, size.toMillis()), COUNT));
            }
            case "dedup" -> {
                b.addStateStore(Dedup.store());
                input.processValues(Dedup::new, Dedup.STORE).to(out, Produced.with(KEY, VALUE));
            }
            case "regroup" ->
                grouped(input).count(Materialized.as("counts")).toStream()
                    .groupBy((key, count) -> key.substring(1) + key.charAt(0), Grouped.with(KEY, COUNT))
                    .reduce(Long::sum, Materialized.as("sums"))
                    .toStream()
                    .to(out, Produced.with(KEY, COUNT));
            case "hop" ->
                input.groupBy((key, value) -> key + "+", Grouped.with(KEY, VALUE))
                    .count(Materialized.as("counts")).toStream().to(out, Produced.with(KEY, COUNT));
            case "hop-window" ->
                input.groupBy((key, value) -> key + "+", Grouped.with(KEY, VALUE))
                    .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofSeconds(10)))
                    .count(Materialized.as("counts"))
                    .toStream((window, count) -> window.key())
                    .to(out, Produced.with(KEY, COUNT));
            case "hops" -> {
                KTable<String, Long> counts = grouped(input).count(Materialized.as("counts"));
                for (int i = 0; i < 3; i++) {
                    counts = counts.toStream().groupBy((key, count) -> key + "+", Grouped.with(KEY, COUNT)).count(Materialized.as("hop" + i));
                }
                counts.toStream().to(out, Produced.with(KEY, COUNT));
            }
            case "article-price" -> {
                KTable<String, byte[]> prices = b.table(in[1], Consumed.with(KEY, VALUE), Materialized.as("prices"));
                input.selectKey((customer, order) -> new String(order, 8, 12, UTF_8))
                    .repartition(Repartitioned.with(KEY, VALUE).withName("by-article"))
                    .join(prices, Topologies::ids, Joined.with(KEY, VALUE, VALUE))
                    .to(out, Produced.with(KEY, VALUE));
            }
            case "revenue", "revenue-live" -> {
                boolean live = scenario.equals("revenue-live");
                Duration size = live ? Duration.ofSeconds(1) : Duration.ofMinutes(5);
                input.groupBy((customer, order) -> new String(order, 8, order.length - 8, UTF_8), Grouped.with(KEY, VALUE))
                    .windowedBy(TimeWindows.ofSizeAndGrace(size, live ? Duration.ZERO : Duration.ofMinutes(1)))
                    .aggregate(() -> new byte[16], Topologies::add,
                        Materialized.<String, byte[], WindowStore<Bytes, byte[]>>as("revenue").withKeySerde(KEY).withValueSerde(VALUE))
                    .suppress(Suppressed.untilWindowCloses(BufferConfig.unbounded()))
                    .toStream()
                    .to(out, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, size.toMillis()), VALUE));
            }
            case "avro" -> {
                KStream<String, GenericRecord> orders = b.stream(in[0], Consumed.with(KEY, Avro.ORDER));
                orders.groupByKey(Grouped.with(KEY, Avro.ORDER))
                    .aggregate(Avro::nothing, Avro::add, Materialized.<String, GenericRecord, KeyValueStore<Bytes, byte[]>>as("sums").withKeySerde(KEY).withValueSerde(Avro.TOTAL))
                    .toStream()
                    .mapValues(total -> (Long) total.get("cents"))
                    .to(out, Produced.with(KEY, COUNT));
            }
            default -> throw new IllegalArgumentException("unknown scenario " + scenario);
        }
        return b.build();
    }

    private static KTable<String, byte[]> versioned(StreamsBuilder b, String topic) {
        return b.table(topic, Consumed.with(KEY, VALUE),
            Materialized.<String, byte[]>as(Stores.persistentVersionedKeyValueStore("table", Duration.ofMinutes(10))));
    }

    private static Joined<String, byte[], byte[]> withGrace() {
        return Joined.with(KEY, VALUE, VALUE).withName("join").withGracePeriod(Duration.ofSeconds(2));
    }

    private static KGroupedStream<String, byte[]> grouped(KStream<String, byte[]> input) {
        return input.groupByKey(Grouped.with(KEY, VALUE));
    }

    /** Returns the value, with the count of its key in the first 8 bytes. */
    private static byte[] tally(String key, byte[] value, byte[] row) {
        return ByteBuffer.wrap(value.clone()).putLong(ByteBuffer.wrap(row).getLong() + 1).array();
    }

    /** Returns the sum of the first and the last 8 bytes. */
    private static long ends(byte[] value) {
        ByteBuffer v = ByteBuffer.wrap(value);
        return v.getLong(0) + v.getLong(value.length - 8);
    }

    /** Returns the value, with the ends of the old row in the first 8 bytes. */
    private static byte[] tallyEnds(String key, byte[] value, byte[] row) {
        return ByteBuffer.wrap(value.clone()).putLong(ends(row)).array();
    }

    private static byte[] bothEnds(byte[] left, byte[] right) {
        return ByteBuffer.allocate(16).putLong(ends(left)).putLong(ends(right)).array();
    }

    /** Takings are the number of orders and the sum of their amounts. */
    private static byte[] add(String region, byte[] order, byte[] takings) {
        ByteBuffer t = ByteBuffer.wrap(takings);
        return ByteBuffer.allocate(16).putLong(t.getLong() + 1).putLong(t.getLong() + ByteBuffer.wrap(order).getLong()).array();
    }

    /** A joined value is the first 8 bytes (the record's number) of both sides. */
    private static byte[] ids(byte[] left, byte[] right) {
        return ByteBuffer.allocate(16).put(left, 0, 8).put(right, 0, 8).array();
    }

    private Topologies() {}
}
