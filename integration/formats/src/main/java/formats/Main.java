package formats;

import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.TextFormat;
import io.apicurio.registry.serde.avro.AvroKafkaDeserializer;
import io.apicurio.registry.serde.avro.AvroKafkaSerializer;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.avro.io.JsonEncoder;

/**
 * Writes and reads records for the tests of package formats. The argument is the URL of the registry. Each line of the input is a request, with a tab between its parts;
 * the answer is a line that starts with "ok" or "failed".
 */
public final class Main {
    private final AvroKafkaSerializer<GenericRecord> serializer = new AvroKafkaSerializer<>();
    private final AvroKafkaDeserializer<GenericRecord> deserializer = new AvroKafkaDeserializer<>();

    public static void main(String[] args) throws IOException {
        Main m = new Main(args[0]);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        for (String line; (line = in.readLine()) != null; ) {
            String answer;
            try {
                answer = "ok\t" + m.answer(line.split("\t", -1));
            } catch (Exception | LinkageError e) {
                e.printStackTrace();
                answer = "failed\t" + e;
            }
            out.println(answer.replace('\n', ' '));
        }
    }

    private Main(String url) {
        Map<String, Object> config = new HashMap<>();
        config.put("apicurio.registry.url", url);
        // To register a schema is left to the test, as this library splits schemas into parts, which Confluent's does not.
        config.put("apicurio.registry.find-latest", true);
        serializer.configure(config, false);
        deserializer.configure(config, false);
    }

    private String answer(String[] request) throws Exception {
        HexFormat hex = HexFormat.of();
        switch (request[0]) {
            case "avro-schema": // schema; the answer is the text that Java programs register
                return new Schema.Parser().parse(request[1]).toString();
            case "avro-write": { // topic, schema, value as JSON
                Schema schema = new Schema.Parser().parse(request[2]);
                GenericRecord value = new GenericDatumReader<GenericRecord>(schema).read(null, DecoderFactory.get().jsonDecoder(schema, request[3]));
                return hex.formatHex(serializer.serialize(request[1], value));
            }
            case "avro-read": { // topic, record
                GenericRecord value = deserializer.deserialize(request[1], hex.parseHex(request[2]));
                ByteArrayOutputStream out = new ByteArrayOutputStream();
                JsonEncoder json = EncoderFactory.get().jsonEncoder(value.getSchema(), out);
                new GenericDatumWriter<GenericRecord>(value.getSchema()).write(value, json);
                json.flush();
                return out.toString(StandardCharsets.UTF_8);
            }
            case "protobuf-write": { // descriptors, message, id of the schema, value as text
                Descriptor type = find(hex.parseHex(request[1]), request[2]);
                DynamicMessage.Builder value = DynamicMessage.newBuilder(type);
                TextFormat.merge(request[4], value);
                ByteArrayOutputStream out = new ByteArrayOutputStream();
                DataOutputStream data = new DataOutputStream(out);
                data.writeByte(0);
                data.writeInt(Integer.parseInt(request[3]));
                writePlace(type, data);
                value.build().writeTo(data);
                return hex.formatHex(out.toByteArray());
            }
            case "protobuf-read": { // descriptors, message, record
                Descriptor type = find(hex.parseHex(request[1]), request[2]);
                DataInputStream data = new DataInputStream(new ByteArrayInputStream(hex.parseHex(request[3])));
                data.skipBytes(5);
                ByteArrayOutputStream place = new ByteArrayOutputStream();
                writePlace(type, new DataOutputStream(place));
                if (!Arrays.equals(data.readNBytes(place.size()), place.toByteArray())) {
                    throw new IOException("the record is another message");
                }
                return TextFormat.printer().emittingSingleLine(true).printToString(DynamicMessage.parseFrom(type, data));
            }
            default:
                throw new IllegalArgumentException(request[0]);
        }
    }

    /** Returns a message of a set in which each file comes after those that it imports. */
    private static Descriptor find(byte[] set, String name) throws Exception {
        List<FileDescriptor> files = new ArrayList<>();
        for (FileDescriptorProto f : FileDescriptorSet.parseFrom(set).getFileList()) {
            files.add(FileDescriptor.buildFrom(f, files.toArray(new FileDescriptor[0])));
        }
        for (FileDescriptor f : files) {
            for (Descriptor d : f.getMessageTypes()) {
                if (d.getFullName().equals(name)) {
                    return d;
                }
                for (Descriptor nested : d.getNestedTypes()) {
                    if (nested.getFullName().equals(name)) {
                        return nested;
                    }
                }
            }
        }
        throw new IllegalArgumentException(name);
    }

    /** Writes the message indexes of Confluent's wire format: their number and each of them in zigzag encoding, or a zero for the first message of a file. */
    private static void writePlace(Descriptor d, DataOutputStream out) throws IOException {
        List<Integer> path = new ArrayList<>();
        for (; d != null; d = d.getContainingType()) {
            path.add(0, d.getIndex());
        }
        if (path.equals(List.of(0))) {
            out.writeByte(0);
            return;
        }
        path.add(0, path.size());
        for (int i : path) {
            out.writeByte(2 * i); // all of them are small
        }
    }
}
