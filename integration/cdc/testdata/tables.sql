-- Package debezium has the tests that read the records of these tables.
CREATE EXTENSION hstore;
CREATE TYPE mood AS ENUM ('calm', 'busy');

CREATE TABLE kinds (
    id int PRIMARY KEY, yes boolean, small smallint, large bigint, single real, wide double precision,
    words text, mood mood, uid uuid, address inet, blob bytea, document jsonb, labels hstore, place point, bits bit(10),
    price numeric(12, 2), whole numeric(10, 0), free numeric, cash money,
    day date, clock3 time(3), clock6 time, clock_zone timetz, stamp3 timestamp(3), stamp6 timestamp, stamp_zone timestamptz,
    span interval, numbers int[], prices numeric(12, 2)[], days date[], stamps timestamp[]
);
INSERT INTO kinds VALUES (
    1, true, -7, 9007199254740993, 1.5, 0.1,
    'Grüße "x"', 'busy', '00112233-4455-6677-8899-aabbccddeeff', '192.0.2.1', '\x00ff10', '{"size": 3}', 'a=>b', '(1.5,2)', B'1000000001',
    123.45, 1234, -0.001234, 19.99,
    '2023-11-14', '22:13:20.123', '22:13:20.123456', '22:13:20.123456+02',
    '2023-11-14 22:13:20.123', '2023-11-14 22:13:20.123456', '2023-11-14 22:13:20.123456+02',
    '3 days 04:05:06.5', '{1,NULL,3}', '{-1.50,2}', '{1969-12-31}', '{1969-12-31 23:59:59.5}'
);

CREATE TABLE lines (order_id int, day date, item text NOT NULL, price numeric(12, 2) NOT NULL, note text, PRIMARY KEY (order_id, day));
INSERT INTO lines VALUES (1, '2023-11-14', 'tea', 1.25, 'a'), (1, '2023-11-15', 'rye', 2.50, 'b');

CREATE TABLE toast (
    id int PRIMARY KEY, version int, words text, blob bytea, document jsonb, labels hstore,
    texts text[], blobs bytea[], numbers int[], days date[], uids uuid[], floats float8[], prices numeric(12, 2)[]
) WITH (toast_tuple_target = 128);
SELECT format('ALTER TABLE toast ALTER %I SET STORAGE EXTERNAL', attname) FROM pg_attribute
WHERE attrelid = 'toast'::regclass AND attlen = -1 \gexec
INSERT INTO toast VALUES (
    1, 1, repeat('x', 2100), repeat('x', 200)::bytea, jsonb_build_object('a', repeat('x', 200)), hstore('a', repeat('x', 200)),
    array_fill('x'::text, '{50}'), array_fill('x'::bytea, '{50}'), array_fill(1, '{50}'), array_fill('2023-11-14'::date, '{50}'),
    array_fill('00112233-4455-6677-8899-aabbccddeeff'::uuid, '{50}'), array_fill(1::float8, '{50}'), array_fill(1, '{50}')
);
