-- Package debezium has the tests that read the records of these tables.
CREATE TABLE kinds (
    id binary(16) PRIMARY KEY, yes boolean, tiny tinyint unsigned, medium int unsigned, large bigint unsigned, negative bigint,
    words varchar(20), mood enum('calm', 'busy'), code binary(4), document json, price decimal(12, 2),
    day date, clock time(6), stamp datetime(6), stamp_zone timestamp(6) NULL, built year
);
INSERT INTO kinds VALUES (
    x'00112233445566778899aabbccddeeff', true, 255, 4294967295, 18446744073709551615, -1,
    'Grüße "x"', 'busy', x'00ff0000', '{"size": 3}', 123.45,
    '2023-11-14', '-100:13:20.123456', '2023-11-14 22:13:20.123456', '2023-11-14 22:13:20.123456', 2023
);

CREATE TABLE items (id bigint unsigned PRIMARY KEY, item varchar(20) NOT NULL, price decimal(12, 2) NOT NULL);
INSERT INTO items VALUES (1, 'tea', 1.25), (2, 'rye', 2.50);
