package contender;

import java.time.Duration;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyProcessorContext;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.TimestampedWindowStore;
import org.apache.kafka.streams.state.ValueAndTimestamp;

/**
 * Keeps the first record of each key within an hour. As in kolk, time is divided into cells that have at most one entry for a key.
 * So point reads are enough, for which RocksDB has Bloom filters.
 */
final class Dedup extends ContextualFixedKeyProcessor<String, byte[], byte[]> {
    static final String STORE = "ids";
    private static final long HORIZON = Duration.ofHours(1).toMillis();
    private static final long CELL = HORIZON + 1;
    private static final byte[] SEEN = {0};

    private TimestampedWindowStore<String, byte[]> ids;

    static StoreBuilder<?> store() {
        return Stores.timestampedWindowStoreBuilder(
            Stores.persistentTimestampedWindowStore(STORE, Duration.ofMillis(2 * CELL + 1), Duration.ofMillis(CELL), false),
            Serdes.String(), Serdes.ByteArray());
    }

    @Override
    public void init(FixedKeyProcessorContext<String, byte[]> context) {
        super.init(context);
        ids = context.getStateStore(STORE);
    }

    @Override
    public void process(FixedKeyRecord<String, byte[]> record) {
        long at = record.timestamp();
        long now = context().currentStreamTimeMs();
        long cell = at - at % CELL;
        if (at < now - HORIZON || isIn(cell, record) || isIn(cell - CELL, record) || cell + CELL <= now && isIn(cell + CELL, record)) {
            return;
        }
        ids.put(record.key(), ValueAndTimestamp.make(SEEN, at), cell);
        context().forward(record);
    }

    private boolean isIn(long cell, FixedKeyRecord<String, byte[]> record) {
        ValueAndTimestamp<byte[]> first = ids.fetch(record.key(), cell);
        return first != null && Math.abs(first.timestamp() - record.timestamp()) <= HORIZON;
    }
}
