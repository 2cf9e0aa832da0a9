-- The queries in Flink's SQL. "-- query NAME" begins one. It is followed by the columns of the key
-- if the query updates its rows. What comes before the first declares the input.

CREATE TABLE events (
  Person ROW<id BIGINT, name STRING, email_address STRING, credit_card STRING, city STRING, state STRING,
    date_time BIGINT, extra STRING>,
  Auction ROW<id BIGINT, item_name STRING, description STRING, initial_bid BIGINT, reserve BIGINT,
    date_time BIGINT, expires BIGINT, seller BIGINT, category BIGINT, extra STRING>,
  Bid ROW<auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING, date_time BIGINT, extra STRING>,
  ts TIMESTAMP(3) METADATA FROM 'timestamp',
  WATERMARK FOR ts AS ts - INTERVAL '4' SECOND
) WITH (
  'connector' = 'kafka', 'topic' = '$events', 'properties.bootstrap.servers' = '$brokers', 'format' = 'json',
  'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset'
);
CREATE VIEW person AS SELECT e.Person.id, e.Person.name, e.Person.city, e.Person.state, ts
  FROM events e WHERE e.Person.id IS NOT NULL;
CREATE VIEW auction AS SELECT e.Auction.id, e.Auction.item_name, e.Auction.description, e.Auction.initial_bid,
    e.Auction.reserve, e.Auction.date_time, e.Auction.expires, e.Auction.seller, e.Auction.category, e.Auction.extra, ts
  FROM events e WHERE e.Auction.id IS NOT NULL;
CREATE VIEW bid AS SELECT e.Bid.auction, e.Bid.bidder, e.Bid.price, e.Bid.channel, e.Bid.url, e.Bid.date_time,
    e.Bid.extra, ts
  FROM events e WHERE e.Bid.auction IS NOT NULL

-- query q0
SELECT auction, bidder, price, date_time, extra FROM bid

-- query q1
SELECT auction, bidder, 0.908e0 * price AS price, date_time, extra FROM bid

-- query q2
SELECT auction, price FROM bid WHERE MOD(auction, 123) = 0

-- query q3
SELECT p.name, p.city, p.state, a.id FROM auction a JOIN person p ON a.seller = p.id
WHERE a.category = 10 AND p.state IN ('or', 'id', 'ca')

-- query q4 category
SELECT category, AVG(price) AS average FROM (
  SELECT a.category, MAX(b.price) AS price FROM auction a JOIN bid b ON a.id = b.auction
  WHERE b.date_time BETWEEN a.date_time AND a.expires GROUP BY a.id, a.category)
GROUP BY category

-- query q5
WITH counts AS (
  SELECT auction, COUNT(*) AS bids, window_start, window_end
  FROM TABLE(HOP(TABLE bid, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '10' SECOND))
  GROUP BY auction, window_start, window_end)
SELECT c.auction, c.bids, 1000 * CAST(TIMESTAMPDIFF(SECOND, TIMESTAMP '1970-01-01 00:00:00', c.window_start) AS BIGINT) AS since
FROM counts c JOIN (SELECT MAX(bids) AS bids, window_start, window_end FROM counts GROUP BY window_start, window_end) m
ON c.window_start = m.window_start AND c.window_end = m.window_end AND c.bids >= m.bids

-- query q7
SELECT b.auction, b.bidder, b.price, b.date_time, b.extra FROM bid b JOIN (
  SELECT MAX(price) AS price, window_end FROM TABLE(TUMBLE(TABLE bid, DESCRIPTOR(ts), INTERVAL '10' SECOND))
  GROUP BY window_start, window_end) m
ON b.price = m.price WHERE b.ts >= m.window_end - INTERVAL '10' SECOND AND b.ts < m.window_end

-- query q8
SELECT p.id, p.name, 1000 * CAST(TIMESTAMPDIFF(SECOND, TIMESTAMP '1970-01-01 00:00:00', p.window_start) AS BIGINT) AS since
FROM (
  SELECT id, name, window_start, window_end FROM TABLE(TUMBLE(TABLE person, DESCRIPTOR(ts), INTERVAL '10' SECOND))
  GROUP BY id, name, window_start, window_end) p
JOIN (
  SELECT seller, window_start, window_end FROM TABLE(TUMBLE(TABLE auction, DESCRIPTOR(ts), INTERVAL '10' SECOND))
  GROUP BY seller, window_start, window_end) a
ON p.id = a.seller AND p.window_start = a.window_start AND p.window_end = a.window_end

-- query q9 id
SELECT id, item_name, description, initial_bid, reserve, date_time, expires, seller, category, extra,
  bidder, price, bid_time, bid_extra FROM (
  SELECT a.id, a.item_name, a.description, a.initial_bid, a.reserve, a.date_time, a.expires, a.seller, a.category,
    a.extra, b.bidder, b.price, b.date_time AS bid_time, b.extra AS bid_extra,
    ROW_NUMBER() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.date_time, b.extra) AS place
  FROM auction a JOIN bid b ON a.id = b.auction WHERE b.date_time BETWEEN a.date_time AND a.expires)
WHERE place <= 1

-- query q11
SELECT bidder, COUNT(*) AS bids, MIN(date_time) AS since, MAX(date_time) AS last_bid FROM bid
GROUP BY bidder, SESSION(ts, INTERVAL '10' SECOND)

-- query q12 bidder,since
SELECT bidder, COUNT(*) AS bids, since FROM (SELECT bidder, UNIX_TIMESTAMP() / 10 * 10000 AS since FROM bid)
GROUP BY bidder, since

-- query q13
SELECT auction, bidder, price, date_time, side_value(MOD(auction, CAST(10000 AS BIGINT))) AS side FROM bid

-- query q14
SELECT auction, bidder, 0.908e0 * price AS price,
  CASE WHEN HOUR(ts) BETWEEN 8 AND 18 THEN 'day' WHEN HOUR(ts) <= 6 OR HOUR(ts) >= 20 THEN 'night' ELSE 'other' END AS time_of_day,
  date_time, extra, count_char(extra, 'c') AS cs
FROM bid WHERE 0.908e0 * price > 1000000 AND 0.908e0 * price < 50000000

-- query q15 bid_day
SELECT DATE_FORMAT(ts, 'yyyy-MM-dd') AS bid_day,
  COUNT(*) AS bids,
  COUNT(*) FILTER (WHERE price < 10000) AS low_bids,
  COUNT(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bids,
  COUNT(*) FILTER (WHERE price >= 1000000) AS high_bids,
  COUNT(DISTINCT bidder) AS bidders,
  COUNT(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders,
  COUNT(DISTINCT bidder) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bidders,
  COUNT(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS high_bidders,
  COUNT(DISTINCT auction) AS auctions,
  COUNT(DISTINCT auction) FILTER (WHERE price < 10000) AS low_auctions,
  COUNT(DISTINCT auction) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_auctions,
  COUNT(DISTINCT auction) FILTER (WHERE price >= 1000000) AS high_auctions
FROM bid GROUP BY DATE_FORMAT(ts, 'yyyy-MM-dd')

-- query q16 channel,bid_day
SELECT channel, DATE_FORMAT(ts, 'yyyy-MM-dd') AS bid_day, MAX(DATE_FORMAT(ts, 'HH:mm')) AS last_minute,
  COUNT(*) AS bids,
  COUNT(*) FILTER (WHERE price < 10000) AS low_bids,
  COUNT(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bids,
  COUNT(*) FILTER (WHERE price >= 1000000) AS high_bids,
  COUNT(DISTINCT bidder) AS bidders,
  COUNT(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders,
  COUNT(DISTINCT bidder) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bidders,
  COUNT(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS high_bidders,
  COUNT(DISTINCT auction) AS auctions,
  COUNT(DISTINCT auction) FILTER (WHERE price < 10000) AS low_auctions,
  COUNT(DISTINCT auction) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_auctions,
  COUNT(DISTINCT auction) FILTER (WHERE price >= 1000000) AS high_auctions
FROM bid GROUP BY channel, DATE_FORMAT(ts, 'yyyy-MM-dd')

-- query q17 auction,bid_day
SELECT auction, DATE_FORMAT(ts, 'yyyy-MM-dd') AS bid_day,
  COUNT(*) AS bids,
  COUNT(*) FILTER (WHERE price < 10000) AS low_bids,
  COUNT(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bids,
  COUNT(*) FILTER (WHERE price >= 1000000) AS high_bids,
  MIN(price) AS lowest, MAX(price) AS highest, AVG(price) AS average, SUM(price) AS total
FROM bid GROUP BY auction, DATE_FORMAT(ts, 'yyyy-MM-dd')

-- query q18 bidder,auction
SELECT auction, bidder, price, channel, url, date_time, extra FROM (
  SELECT auction, bidder, price, channel, url, date_time, extra,
    ROW_NUMBER() OVER (PARTITION BY bidder, auction ORDER BY date_time DESC, extra DESC) AS place FROM bid)
WHERE place <= 1

-- query q19 auction,place
SELECT * FROM (
  SELECT auction, bidder, price, channel, url, date_time, extra,
    ROW_NUMBER() OVER (PARTITION BY auction ORDER BY price DESC, date_time, bidder, channel, extra) AS place FROM bid)
WHERE place <= 10

-- query q20
SELECT b.auction, b.bidder, b.price, b.channel, b.url, b.date_time, b.extra, a.item_name, a.description,
  a.initial_bid, a.reserve, a.date_time AS auction_time, a.expires, a.seller, a.category, a.extra AS auction_extra
FROM bid b JOIN auction a ON b.auction = a.id WHERE a.category = 10

-- query q21
SELECT * FROM (
  SELECT auction, bidder, price, channel,
    CASE LOWER(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2' WHEN 'baidu' THEN '3'
      ELSE REGEXP_EXTRACT(url, '&channel_id=([^&]*)', 1) END AS channel_id FROM bid)
WHERE channel_id IS NOT NULL

-- query q22
SELECT auction, bidder, price, channel,
  SPLIT_INDEX(url, '/', 3) AS dir1, SPLIT_INDEX(url, '/', 4) AS dir2, SPLIT_INDEX(url, '/', 5) AS dir3 FROM bid
