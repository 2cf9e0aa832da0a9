-- The row of the snapshot again, now from the log, which leaves out the zeros at the end of a key.
INSERT INTO kinds SELECT x'00112233445566778899aabbccdd0000', yes, tiny, medium, large, negative, words, mood, code, document, price,
    day, clock, stamp, stamp_zone, built FROM kinds;

INSERT INTO items VALUES (18446744073709551615, 'oil', 3.75);
UPDATE items SET price = 4 WHERE item = 'oil';
UPDATE items SET id = 3 WHERE item = 'tea';
DELETE FROM items WHERE item = 'rye';
TRUNCATE items;
INSERT INTO items VALUES (4, 'zzz', 0);
