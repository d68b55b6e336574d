-- The steps of test_debezium_sql.py. A line "-- NAME" begins one.

-- snapshot
CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL, born date, credit numeric(8, 2));
CREATE TABLE orders (
    id bigint PRIMARY KEY, customer int, total numeric(12, 2), fine numeric(38, 18), whole numeric(30), rate numeric,
    due date, placed timestamp, packed timestamp(3), paid timestamptz, slot time, opens time(0),
    note text, gift boolean, serial bigint, weight double precision, share real, token uuid, extra jsonb,
    sizes int[], prices numeric(6, 2)[], days date[], state text DEFAULT 'new', fee numeric(5, 2) NOT NULL DEFAULT 1.50);
CREATE TABLE rates (day date, amount numeric(6, 2), factor numeric, PRIMARY KEY (day, amount));

CREATE FUNCTION add_orders(first int, last int) RETURNS void LANGUAGE sql AS $$
    INSERT INTO orders SELECT
        n, nullif(n % 8, 0), CASE WHEN n % 11 > 0 THEN (n * 7919 % 100000 - 20000) / 100.0 END,
        1 + n * 1e-18, n * 1e24 - 7, CASE WHEN n % 13 > 0 THEN round((n - 150) / 7.0, n % 6) END,
        CASE WHEN n % 9 > 0 THEN DATE '1969-06-01' + n * 3 END, TIMESTAMP '2026-01-01' + n * INTERVAL '5:07:11.000123',
        TIMESTAMP '1969-12-25' + n * INTERVAL '1:00:00.125',
        CASE WHEN n % 4 > 0 THEN TIMESTAMPTZ '2026-03-28 12:00+02' + n * INTERVAL '37 min 0.25 s' END,
        TIME '00:00' + n * INTERVAL '7 min 0.000301 s', TIME '08:00' + n % 5 * INTERVAL '30 min',
        (ARRAY['rush', 'Köln', 'it''s "big"', '', '007', NULL])[n % 6 + 1], nullif(n % 3, 2) = 1,
        9007199254740993 + n, n / 8.0, n / 4.0, md5(n::text)::uuid, jsonb_build_object('n', n, 'tags', ARRAY['a']),
        ARRAY[n, n % 3], ARRAY[n / 4.0, -0.01], ARRAY[DATE '1970-01-01' - n], (ARRAY['new', 'paid', 'sent'])[n % 3 + 1]
    FROM generate_series(first, last) n $$;

INSERT INTO customers VALUES
    (1, 'Ada', '1815-12-10', 1000), (2, 'Bob', '1969-12-31', -0.01), (3, 'Cy', '1970-01-01', 0),
    (4, 'Di', '2002-11-09', 999999.99), (5, 'Ed', NULL, NULL), (6, 'Flo', '1582-10-10', 120.5);
INSERT INTO rates VALUES ('1969-12-31', 1.5, 0.001), ('2026-01-01', 1.5, 100), ('2026-01-01', -2, 2.50);
SELECT add_orders(1, 250);
INSERT INTO orders (id) VALUES (1000);
INSERT INTO orders (id, total, fine, whole, rate, due, placed, packed, paid, slot, serial, weight, share, sizes) VALUES
    (1001, 9999999999.99, 9999999999999999999.999999999999999999, -1e29, 123456789012345678901234.5678, '9999-12-31',
     '9999-12-31 23:59:59.999999', '1900-01-01 00:00:00.001', '1969-12-31 23:59:59.999999Z', '23:59:59.999999',
     9223372036854775807, 1e15, 0.5, '{}'),
    (1002, -9999999999.99, -0.000000000000000001, 0, -0.0000000001, '0001-01-01',
     '1969-12-31 23:59:59.999999', '1970-01-01', '2026-03-29 01:30+05:45', '00:00', -9223372036854775808, -0.125, -1, '{1,NULL}');

-- changes
SELECT add_orders(251, 400);
UPDATE orders SET total = total * 1.19, rate = rate / 8, due = due - 400, paid = paid + INTERVAL '1 day' WHERE id % 5 = 0;
UPDATE orders SET total = NULL, due = NULL, note = NULL, sizes = NULL WHERE id % 17 = 0;
UPDATE orders SET id = id + 2000 WHERE id % 19 = 0;
DELETE FROM orders WHERE id % 7 = 3;
SELECT add_orders(3, 3);
UPDATE customers SET credit = credit + 0.01 WHERE id < 4;
DELETE FROM customers WHERE id = 5;
INSERT INTO customers VALUES (7, 'Gus', '1900-02-28', 7);
UPDATE rates SET factor = factor * 2;
UPDATE rates SET day = '1960-01-01' WHERE amount < 0;

-- column
ALTER TABLE orders ADD COLUMN refund numeric(10, 3), ADD COLUMN returned date;
UPDATE orders SET refund = id / 8.0, returned = DATE '1969-12-01' + id::int WHERE id % 10 = 1;
DELETE FROM orders WHERE id % 50 = 11;

-- losses
CREATE TABLE notes (id int PRIMARY KEY, state text DEFAULT 'new', body text, doc jsonb, rate numeric);
CREATE TABLE full_notes (LIKE notes INCLUDING ALL);
ALTER TABLE full_notes REPLICA IDENTITY FULL;
INSERT INTO notes SELECT 1, 'paid', string_agg(md5(n::text), ''), jsonb_agg(md5(n::text)), 'NaN' FROM generate_series(1, 400) n;
INSERT INTO full_notes TABLE notes;
UPDATE notes SET state = NULL;
UPDATE full_notes SET state = NULL;

-- limits
CREATE TABLE limits (id int PRIMARY KEY, day date, at timestamp, brief timestamp(3), zoned timestamptz, slot time, span interval);
INSERT INTO limits VALUES
    (1, 'infinity', 'infinity', 'infinity', 'infinity', '24:00', '1 day 2 hours'),
    (2, '-infinity', '-infinity', '-infinity', '-infinity', NULL, NULL),
    (3, '0044-03-15 BC', '0044-03-15 BC', '10000-01-01', '0044-03-15 BC', NULL, NULL),
    (4, '2026-01-01', '2026-01-01', '2026-01-01', '2026-01-01', '12:00', NULL);

-- queries
SELECT count(*), count(o.total), count(o.due), count(o.rate), count(o.note), count(o.sizes) FROM orders o;
SELECT o.id, o.customer, o.total, o.fine, o.whole, o.rate, o.fee FROM orders o ORDER BY o.id;
SELECT o.id, o.due, o.placed, o.packed, o.paid, o.slot, o.opens FROM orders o ORDER BY o.id;
SELECT o.note, o.gift, o.serial, o.weight, o.share, o.token, o.extra, o.state FROM orders o ORDER BY o.id;
SELECT o.sizes, o.prices, o.days FROM orders o ORDER BY o.id;
SELECT c.id, c.name, c.born, c.credit FROM customers c ORDER BY c.born, c.id;
SELECT r.day, r.amount, r.factor FROM rates r ORDER BY 1, 2;
SELECT sum(o.total), min(o.total), max(o.total), round(avg(o.total), 6), sum(o.fee) FROM orders o;
SELECT sum(o.rate), min(o.rate), max(o.rate), sum(o.whole), count(DISTINCT o.fine) FROM orders o WHERE o.id <> 1001;
SELECT sum(o.fine), sum(o.serial), sum(o.weight) FROM orders o WHERE o.id < 1000;
SELECT min(o.due), max(o.due), min(o.placed), max(o.placed), min(o.packed), max(o.packed) FROM orders o;
SELECT min(o.paid), max(o.paid), min(o.slot), max(o.slot) FROM orders o;
SELECT o.id FROM orders o WHERE o.total > 100.5 AND o.total <= 500 ORDER BY o.total DESC, o.id;
SELECT o.id FROM orders o WHERE o.total = -120.81 OR o.total IN (9999999999.99, -41.620) ORDER BY 1;
SELECT o.id FROM orders o WHERE o.total = '-120.81';
SELECT o.id FROM orders o WHERE o.fine > 1.000000000000000390 ORDER BY o.fine;
SELECT o.id FROM orders o WHERE o.whole = 999999999999999999999993;
SELECT o.id FROM orders o WHERE o.rate BETWEEN -0.5 AND 0.5 ORDER BY o.rate, o.id;
SELECT o.id FROM orders o WHERE o.rate = -21.30;
SELECT o.id FROM orders o WHERE o.serial = 9007199254740995;
SELECT o.id FROM orders o WHERE o.due < '1970-01-01' ORDER BY o.due DESC, o.id;
SELECT o.id FROM orders o WHERE o.due = '1969-06-04';
SELECT o.id FROM orders o WHERE o.due = DATE '0001-01-01' OR o.due IS NULL ORDER BY 1;
SELECT o.id FROM orders o WHERE o.placed = '2026-01-01 05:07:11.000123';
SELECT o.id FROM orders o WHERE o.placed >= '2026-03-01' AND o.placed < TIMESTAMP '2026-03-05 12:00' ORDER BY o.placed;
SELECT o.id FROM orders o WHERE o.packed = '1970-01-01';
SELECT o.id FROM orders o WHERE o.packed = '1969-12-25T01:00:00.125000';
SELECT o.id FROM orders o WHERE o.packed < o.due ORDER BY o.packed;
SELECT o.id FROM orders o WHERE o.paid = '2026-03-29 01:30+05:45';
SELECT o.id FROM orders o WHERE o.paid > '2026-04-05 02:00+02' AND o.paid < o.placed + INTERVAL '20 days' ORDER BY o.paid, o.id;
SELECT o.id FROM orders o WHERE o.slot = '00:00';
SELECT o.id FROM orders o WHERE o.slot > '9:30' AND o.slot < TIME '11:00' ORDER BY o.slot;
SELECT count(*) FROM orders o WHERE o.opens = '08:30:00';
SELECT count(*) FROM orders o WHERE o.gift AND o.note = 'Köln' OR NOT o.gift AND o.note LIKE '%"big"';
SELECT count(*) FROM orders o WHERE o.note = '007';
SELECT o.id FROM orders o WHERE o.token = 'c4ca4238-a0b9-2382-0dcc-509a6f75849b';
SELECT o.id FROM orders o WHERE o.token = 'C4CA4238-A0B9-2382-0DCC-509A6F75849B';
SELECT o.id, o.extra ->> 'n', o.extra -> 'tags' ->> 0 FROM orders o WHERE (o.extra ->> 'n')::int < 9 ORDER BY 1;
SELECT count(*) FROM orders o WHERE o.extra @> '{"n": 2}';
SELECT count(*) FROM orders o WHERE o.extra = '{"tags":["a"],"n":2}';
SELECT count(*) FROM orders o WHERE 2 = ANY (o.sizes);
SELECT o.sizes[1], o.prices[1], o.days[1] FROM orders o WHERE o.id < 20 ORDER BY o.id;
SELECT sum(p) FROM orders o, unnest(o.prices) p;
SELECT o.id / 7, o.total * 3 - o.fee, round(o.total / 7, 4), o.total::text FROM orders o WHERE o.id < 40 ORDER BY o.id;
SELECT o.due + 30, o.due - DATE '1970-01-01', o.paid - o.placed, o.slot + INTERVAL '1 hour' FROM orders o WHERE o.id < 40 ORDER BY o.id;
SELECT o.due::text, o.placed::text, o.packed::text, o.paid::text, o.opens::text FROM orders o WHERE o.id < 9 ORDER BY o.id;
SELECT o.paid AT TIME ZONE 'Europe/Berlin', o.placed AT TIME ZONE 'Asia/Tokyo' FROM orders o WHERE o.id < 40 ORDER BY o.id;
SELECT o.state, o.gift, count(*), sum(o.total), max(o.due) FROM orders o GROUP BY 1, 2 ORDER BY 1, 2;
SELECT extract(year FROM o.due), count(*), sum(o.total) FROM orders o GROUP BY 1 ORDER BY 1;
SELECT date_trunc('month', o.placed), sum(o.total) FROM orders o GROUP BY 1 HAVING sum(o.total) > 0 ORDER BY 1;
SELECT o.paid::date, o.opens, count(*) FROM orders o GROUP BY 1, 2 ORDER BY 1, 2;
SELECT o.rate, count(*) FROM orders o GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;
SELECT o.id, sum(o.total) OVER (PARTITION BY o.state ORDER BY o.placed, o.id) FROM orders o ORDER BY 1;
SELECT c.name, c.born, count(*), sum(o.total) - c.credit FROM orders o JOIN customers c ON c.id = o.customer GROUP BY c.name, c.born, c.credit ORDER BY 1;
SELECT o.id FROM orders o LEFT JOIN customers c ON c.id = o.customer WHERE c.id IS NULL ORDER BY 1;
SELECT c.name, o.id FROM customers c JOIN orders o ON o.total < c.credit AND o.due > c.born AND o.id < 30 ORDER BY 1, 2;
SELECT o.id, r.factor FROM orders o JOIN rates r ON r.amount = o.fee AND r.day = o.placed::date ORDER BY 1, 2;
SELECT count(o.refund), sum(o.refund), min(o.returned), count(*) FILTER (WHERE o.returned IS NULL) FROM orders o;
SELECT o.id, o.refund, o.returned FROM orders o WHERE o.refund > 20 OR o.id < 9 ORDER BY o.returned, o.id;
