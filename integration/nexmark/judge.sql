-- The right results, in DuckDB's SQL. "-- query NAME" begins a query. If it has a second statement,
-- that one is applied to the right rows and to the engine's, as the table result, before they are
-- compared. $closed is the time before which windows have closed.

CREATE OR REPLACE TABLE events AS FROM read_json('$events', format = 'newline_delimited', columns = {
  Person: 'STRUCT(id BIGINT, name TEXT, city TEXT, state TEXT, date_time BIGINT)',
  Auction: 'STRUCT(id BIGINT, item_name TEXT, description TEXT, initial_bid BIGINT, reserve BIGINT, date_time BIGINT,
    expires BIGINT, seller BIGINT, category BIGINT, extra TEXT)',
  Bid: 'STRUCT(auction BIGINT, bidder BIGINT, price BIGINT, channel TEXT, url TEXT, date_time BIGINT, extra TEXT)'});
CREATE OR REPLACE TABLE person AS SELECT Person.* FROM events WHERE Person IS NOT NULL;
CREATE OR REPLACE TABLE auction AS SELECT Auction.* FROM events WHERE Auction IS NOT NULL;
CREATE OR REPLACE TABLE bid AS SELECT Bid.* FROM events WHERE Bid IS NOT NULL;
DROP TABLE events;
CREATE OR REPLACE VIEW winner AS
  SELECT a.*, b.bidder, b.price, b.date_time AS bid_time, b.extra AS bid_extra
  FROM auction a JOIN bid b ON a.id = b.auction AND b.date_time BETWEEN a.date_time AND a.expires
  QUALIFY row_number() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.date_time, b.extra) = 1;
CREATE OR REPLACE VIEW classed AS
  SELECT *, strftime(epoch_ms(date_time), '%Y-%m-%d') AS bid_day,
    price < 10000 AS low, price >= 10000 AND price < 1000000 AS middle, price >= 1000000 AS high FROM bid;
CREATE OR REPLACE MACRO hot(hop) AS TABLE
  SELECT auction, count(*) AS bids, (date_time // hop - i) * hop AS since FROM bid, range(10000 // hop) t(i)
  GROUP BY auction, since QUALIFY bids = max(bids) OVER (PARTITION BY since);
CREATE OR REPLACE MACRO best(n) AS TABLE
  SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC, date_time, bidder, channel, extra) AS place FROM bid
  QUALIFY place <= n

-- query q0
SELECT auction, bidder, price, date_time, extra FROM bid

-- query q1
SELECT auction, bidder, 0.908::DOUBLE * price AS price, date_time, extra FROM bid

-- query q2
SELECT auction, price FROM bid WHERE auction % 123 = 0

-- query q3
SELECT p.name, p.city, p.state, a.id FROM auction a JOIN person p ON a.seller = p.id
WHERE a.category = 10 AND p.state IN ('or', 'id', 'ca')

-- query q4
SELECT category, sum(price)::BIGINT // count(*) AS average FROM winner GROUP BY category

-- query q5
FROM hot(2000);
FROM result WHERE since < $closed

-- query q5-hop100
FROM hot(100);
FROM result WHERE since < $closed

-- query q6
SELECT seller, sum(price)::BIGINT // count(*) AS average, max(expires) AS expires FROM (
  FROM winner QUALIFY row_number() OVER (PARTITION BY seller ORDER BY expires DESC, id) <= 10)
GROUP BY seller;
FROM result WHERE expires < $closed

-- query q7
SELECT auction, bidder, price, date_time, extra FROM bid QUALIFY price = max(price) OVER (PARTITION BY date_time // 10000);
FROM result WHERE date_time < $closed

-- query q8
SELECT DISTINCT p.id, p.name, p.date_time // 10000 * 10000 AS since
FROM person p JOIN auction a ON p.id = a.seller AND p.date_time // 10000 = a.date_time // 10000;
FROM result WHERE since < $closed

-- query q9
FROM winner

-- query q11
SELECT bidder, count(*) AS bids, min(date_time) AS since, max(date_time) AS last_bid FROM (
  SELECT *, sum(begins) OVER (PARTITION BY bidder ORDER BY date_time) AS visit FROM (
    SELECT bidder, date_time,
      coalesce(date_time - lag(date_time) OVER (PARTITION BY bidder ORDER BY date_time) > 10000, true)::INT AS begins
    FROM bid))
GROUP BY bidder, visit;
FROM result WHERE since < $closed

-- query q12
SELECT bidder, count(*) AS bids FROM bid GROUP BY bidder;
SELECT bidder, sum(bids) FROM result GROUP BY bidder

-- query q13
SELECT auction, bidder, price, date_time, 'side-' || auction % 10000 AS side FROM bid

-- query q14
SELECT auction, bidder, euros AS price,
  CASE WHEN h BETWEEN 8 AND 18 THEN 'day' WHEN h <= 6 OR h >= 20 THEN 'night' ELSE 'other' END AS time_of_day,
  date_time, extra, length(extra) - length(replace(extra, 'c', '')) AS cs
FROM (SELECT *, 0.908::DOUBLE * price AS euros, hour(epoch_ms(date_time)) AS h FROM bid)
WHERE euros > 1000000 AND euros < 50000000

-- query q15
SELECT bid_day,
  count(*) AS bids, count(*) FILTER (low) AS low_bids,
  count(*) FILTER (middle) AS middle_bids, count(*) FILTER (high) AS high_bids,
  count(DISTINCT bidder) AS bidders, count(DISTINCT bidder) FILTER (low) AS low_bidders,
  count(DISTINCT bidder) FILTER (middle) AS middle_bidders, count(DISTINCT bidder) FILTER (high) AS high_bidders,
  count(DISTINCT auction) AS auctions, count(DISTINCT auction) FILTER (low) AS low_auctions,
  count(DISTINCT auction) FILTER (middle) AS middle_auctions, count(DISTINCT auction) FILTER (high) AS high_auctions
FROM classed GROUP BY bid_day

-- query q16
SELECT channel, bid_day, strftime(epoch_ms(max(date_time)), '%H:%M') AS last_minute,
  count(*) AS bids, count(*) FILTER (low) AS low_bids,
  count(*) FILTER (middle) AS middle_bids, count(*) FILTER (high) AS high_bids,
  count(DISTINCT bidder) AS bidders, count(DISTINCT bidder) FILTER (low) AS low_bidders,
  count(DISTINCT bidder) FILTER (middle) AS middle_bidders, count(DISTINCT bidder) FILTER (high) AS high_bidders,
  count(DISTINCT auction) AS auctions, count(DISTINCT auction) FILTER (low) AS low_auctions,
  count(DISTINCT auction) FILTER (middle) AS middle_auctions, count(DISTINCT auction) FILTER (high) AS high_auctions
FROM classed GROUP BY channel, bid_day

-- query q17
SELECT auction, bid_day, count(*) AS bids, count(*) FILTER (low) AS low_bids,
  count(*) FILTER (middle) AS middle_bids, count(*) FILTER (high) AS high_bids,
  min(price) AS lowest, max(price) AS highest, sum(price)::BIGINT // count(*) AS average, sum(price)::BIGINT AS total
FROM classed GROUP BY auction, bid_day

-- query q18
FROM bid QUALIFY row_number() OVER (PARTITION BY bidder, auction ORDER BY date_time DESC, extra DESC) = 1

-- query q19
FROM best(10)

-- query q19-top1
FROM best(1)

-- query q19-top100
FROM best(100)

-- query q20
SELECT b.*, a.item_name, a.description, a.initial_bid, a.reserve, a.date_time AS auction_time, a.expires, a.seller,
  a.category, a.extra AS auction_extra
FROM bid b JOIN auction a ON b.auction = a.id WHERE a.category = 10

-- query q21
SELECT auction, bidder, price, channel,
  CASE lower(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2' WHEN 'baidu' THEN '3'
    ELSE regexp_extract(url, '&channel_id=([^&]*)', 1) END AS channel_id
FROM bid WHERE channel_id <> ''

-- query q22
SELECT auction, bidder, price, channel,
  split_part(url, '/', 4) AS dir1, split_part(url, '/', 5) AS dir2, split_part(url, '/', 6) AS dir3 FROM bid
