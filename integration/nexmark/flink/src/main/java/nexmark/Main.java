package nexmark;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import javax.management.JMException;
import javax.management.ObjectName;

import com.sun.management.HotSpotDiagnosticMXBean;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.table.api.Schema;
import org.apache.flink.table.api.Table;
import org.apache.flink.table.api.TableDescriptor;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;
import org.apache.flink.table.catalog.Column;
import org.apache.flink.table.functions.FunctionContext;
import org.apache.flink.table.functions.ScalarFunction;

/**
 * Runs one job after another in one Flink cluster inside this JVM, so that the JVM stays warm.
 *
 * <p>Arguments: the file of q13's table, then Flink's settings as name=value. Each line of the input
 * is a job, with tabs between its fields: brokers, the topic of the results, the columns of their key
 * (empty if rows are only appended), the statements that declare the input, and last the query.
 * The answer is "planned". After a further line the job runs, and the answer is "done".
 */
public final class Main {
    private Main() {}

    public static void main(String[] args) {
        try {
            serve(args);
            System.exit(0);
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1); // the cluster's threads would keep the JVM
        }
    }

    private static void serve(String[] args) throws Exception {
        Configuration config = new Configuration();
        for (int i = 1; i < args.length; i++) {
            String[] setting = args[i].split("=", 2);
            config.setString(setting[0], setting[1]);
        }
        MiniCluster cluster = new MiniCluster(new MiniClusterConfiguration.Builder()
                .setConfiguration(config).setCommonBindAddress("127.0.0.1")
                .setNumTaskManagers(1).setNumSlotsPerTaskManager(2).build());
        cluster.start();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            JobGraph job = plan(config, args[0], line.split("\t"));
            releaseMemory();
            System.out.println("planned");
            in.readLine();
            cluster.executeJobBlocking(job);
            System.out.println("done");
        }
    }

    private static JobGraph plan(Configuration config, String side, String[] fields) {
        String brokers = fields[0], topic = fields[1], key = fields[2];
        StreamExecutionEnvironment env = new StreamExecutionEnvironment(config);
        StreamTableEnvironment tables = StreamTableEnvironment.create(env);
        tables.getConfig().addConfiguration(config);
        tables.createTemporarySystemFunction("count_char", CountChar.class);
        tables.createTemporarySystemFunction("side_value", new SideValue(side));
        for (int i = 3; i < fields.length - 1; i++) {
            tables.executeSql(fields[i]);
        }
        Table result = tables.sqlQuery(fields[fields.length - 1]);
        tables.createStatementSet().addInsert(sink(result, brokers, topic, key), result).attachAsDataStream();
        return env.getStreamGraph().getJobGraph();
    }

    /** The producers batch and compress as those of kolk do. */
    private static TableDescriptor sink(Table result, String brokers, String topic, String key) {
        Schema.Builder schema = Schema.newBuilder();
        for (Column c : result.getResolvedSchema().getColumns()) {
            boolean inKey = ("," + key + ",").contains("," + c.getName() + ",");
            schema.column(c.getName(), inKey ? c.getDataType().notNull() : c.getDataType());
        }
        TableDescriptor.Builder sink = TableDescriptor.forConnector(key.isEmpty() ? "kafka" : "upsert-kafka")
                .option("topic", topic)
                .option("value.format", "json")
                .option("sink.delivery-guarantee", "exactly-once")
                .option("sink.transactional-id-prefix", topic)
                .option("properties.bootstrap.servers", brokers)
                .option("properties.transaction.timeout.ms", "600000")
                .option("properties.compression.type", "lz4")
                .option("properties.linger.ms", "10")
                .option("properties.batch.size", "262144");
        if (!key.isEmpty()) {
            schema.primaryKey(key.split(","));
            sink.option("key.format", "json")
                    .option("sink.buffer-flush.interval", "100 ms")
                    .option("sink.buffer-flush.max-rows", "50000");
        }
        return sink.schema(schema.build()).build();
    }

    /** Gives back what earlier jobs have left, so that it does not count as memory of the next. */
    private static void releaseMemory() throws JMException {
        HotSpotDiagnosticMXBean vm = ManagementFactory.getPlatformMXBean(HotSpotDiagnosticMXBean.class);
        String usual = vm.getVMOption("MaxHeapFreeRatio").getValue();
        vm.setVMOption("MaxHeapFreeRatio", "50");
        System.gc();
        vm.setVMOption("MaxHeapFreeRatio", usual);
        ObjectName commands = new ObjectName("com.sun.management:type=DiagnosticCommand");
        ManagementFactory.getPlatformMBeanServer().invoke(commands, "systemTrimNativeHeap", null, null);
    }

    /** How often a text has a character. */
    public static final class CountChar extends ScalarFunction {
        public Long eval(String text, String character) {
            long n = 0;
            for (int i = 0; i < text.length(); i++) {
                n += text.charAt(i) == character.charAt(0) ? 1 : 0;
            }
            return n;
        }
    }

    /** The value of a key in a file of lines "key,value", which each task keeps in memory. */
    public static final class SideValue extends ScalarFunction {
        private final String file;
        private final Map<Long, String> rows = new HashMap<>();

        public SideValue(String file) {
            this.file = file;
        }

        @Override
        public void open(FunctionContext context) throws Exception {
            for (String line : Files.readAllLines(Path.of(file))) {
                String[] row = line.split(",");
                rows.put(Long.valueOf(row[0]), row[1]);
            }
        }

        @Override
        public boolean isDeterministic() {
            return false; // or the planner might call it before open
        }

        public String eval(Long key) {
            return rows.get(key);
        }
    }
}
