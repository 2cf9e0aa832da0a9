-- The row of the snapshot again, now from the log.
CREATE TEMPORARY TABLE again AS SELECT * FROM kinds;
UPDATE again SET id = 2;
INSERT INTO kinds SELECT * FROM again;
INSERT INTO kinds (id) VALUES (3);
INSERT INTO kinds (id, day, stamp3, stamp6, stamp_zone, wide, price) VALUES
    (4, 'infinity', 'infinity', 'infinity', 'infinity', 'infinity', 'NaN'),
    (5, '-infinity', '-infinity', '-infinity', '-infinity', '-infinity', 'NaN');
INSERT INTO kinds (id, day, stamp3, stamp_zone, clock6, span) VALUES
    (6, '9999-12-31', '1900-01-01', '9999-12-31 23:59:59Z', '24:00:00', '-1 year -2 months -0.5 seconds');

INSERT INTO lines VALUES (2, '2023-11-14', 'oil', 3.75, 'c');
UPDATE lines SET price = 4 WHERE order_id = 2;
UPDATE lines SET order_id = 3 WHERE item = 'tea';
DELETE FROM lines WHERE item = 'rye';
ALTER TABLE lines REPLICA IDENTITY FULL, ADD COLUMN gift boolean;
UPDATE lines SET price = 5, gift = true WHERE order_id = 2;
TRUNCATE lines;

UPDATE toast SET version = 2;
ALTER TABLE toast REPLICA IDENTITY FULL;
UPDATE toast SET version = 3;
