"""The forms from which statements.py builds expressions.

A line is "type: our spelling", and then "=> PostgreSQL's spelling" if that differs. $int is an expression of that type, or one of
WORDS. {a,b} is one of these words. In PostgreSQL's spelling, $1 is the first of these parts. A line for T holds for each type of
SORTABLE, and $T is that type.

A second spelling serves the forms that PostgreSQL lacks. It excuses nothing: truth.py also sends our spelling, and demands
that result too if PostgreSQL gives one. PostgreSQL has whole fields as bigint, but an undeclared field divides as a decimal.
So a division has a cast.

    int, dec    exact numbers. An int can stand for a dec
    quot        a quotient. Its first 15 digits count, so it is rounded or compared before it is used further
    real        a result of floating point, which only continuous functions take
    tsz, ts     a time with and without a zone. Fields with ISO 8601 are tsz
    ms          a time that also works as milliseconds, such as _timestamp
    day         a field that holds a date
    code        a field that holds 200 in one record, and "200" in the next
    big         an integer that may be beyond 64 bits
    fine        a decimal that no double holds, or one beside it
    mixed       a field with numbers, texts and booleans. PostgreSQL has its text
    doc, list   a field with an object, or with a list of texts. PostgreSQL has jsonb
    texts, ints an array, or a field with a list. PostgreSQL has text[] and integer[]
    lapse       a field with the text of an interval"""

SORTABLE = ['int', 'dec', 'text', 'bool', 'tsz', 'date', 'ts', 'iv', 'time']
TEXTS = [
    'a',
    'A',
    'ab',
    'Ab',
    'abc',
    'b',
    'B',
    '',
    ' a ',
    'a b',
    'a,b,c',
    'a%',
    'a_c',
    "it's",
    'Köln',
    'KÖLN',
    'é',
    '東京',
    '7',
    '007',
    '10',
    '9',
    '1.50',
    'true',
    'null',
    'x"y',
    'a\\b',
    '[1]',
    'new york',
]
TIMES = [
    '2020-01-01 00:00:00',
    '2019-12-31 23:30:00',
    '2020-01-31 10:00:00',
    '2020-02-29 12:00:00.5',
    '2020-02-29 12:00:00',
    '2020-03-08 07:30:00',
    '2020-03-29 01:30:00',
    '2020-10-25 00:30:00',
    '2020-10-25 02:30:00',
    '2021-01-03 18:45:10.123456',
    '2021-01-03 18:45:10.123',
    '1999-12-31 23:59:59.999',
]
DAYS = ['2020-01-01', '2019-12-31', '2020-01-31', '2020-02-29', '2020-03-29', '2021-01-03', '1969-07-20']
DECIMALS = [
    '0.1',
    '0.2',
    '0.3',
    '0.5',
    '1.5',
    '2.5',
    '-2.5',
    '1.005',
    '19.99',
    '-0.07',
    '100.25',
    '7.0',
    '2.0',
    '0.0',
    '10.0',
    '1234.56',
]
INTEGERS = [0, 1, 1, 2, 2, 3, 4, 5, 7, 9, 10, 12, 100, 200, -1, -7]
BIG = [1, 2**31, 2**53, 2**53 + 1, 2**63 - 1, 2**63, 2**63 + 1, -(2**63), -(2**63) - 1, 10**25 + 1]
FINE = [
    '1',
    '1.000000000000000001',
    '1.000000000000000002',
    '0.999999999999999999',
    '-1.000000000000000001',
    '-1',
    '0.1',
    '0.100000000000000005',
    '52.520008333333335',
    '1.500000000000000000',
    '9007199254740993.5',
    '-123456789012345.67',
    '1.2345678901234567e-2',
]
MIXED = ['7', '200', '1.5', 'n/a', 'abc', '', 'true']
SPANS = [
    '1 hour',
    '90 minutes',
    '1 day',
    '36 hours',
    '1 month',
    '-2 days',
    '1 year 2 months',
    '1 week',
    '0.5 seconds',
    '1 day 02:03:04',
    '-1 month 3 days',
    'PT15M',
]


def quoted(*texts):
    return ["'" + text.replace("'", "''") + "'" for text in texts]


def signed(numbers):
    return [f'({n})' if str(n)[0] == '-' else str(n) for n in numbers]


LITERALS = {
    'int': signed(INTEGERS),
    'big': [f'CAST({n} AS decimal)' if abs(n) <= 2**63 else f'({n})' for n in BIG],
    'fine': [f'CAST({n} AS decimal)' for n in FINE],
    'mixed': [(t, f'{t}::text') for t in quoted(*MIXED[:-1])],
    'dec': signed(DECIMALS),
    'text': [(t, f'{t}::text') for t in quoted(*TEXTS)],
    'bool': ['TRUE', 'FALSE'],
    'tsz': [f"TIMESTAMPTZ '{t}{zone}'" for t in TIMES for zone in ('', '+02')],
    'ts': [f"TIMESTAMP '{t}'" for t in TIMES],
    'date': [f"DATE '{d}'" for d in DAYS],
    'time': [f"TIME '{t[11:]}'" for t in TIMES],
    'iv': [f"INTERVAL '{s}'" for s in SPANS] + ["INTERVAL '5' MINUTE"],
    'ms': [(f"millis('{d}')", f"TIMESTAMPTZ '{d}'") for d in DAYS[:-1]],
    'doc': ["""'{"n": 7, "s": "a", "l": [1, 2]}'::jsonb""", "'{}'::jsonb"],
    'list': ["""'["a", "b"]'::jsonb""", "'[]'::jsonb"],
    'texts': ["ARRAY['a', 'b']", "ARRAY['7']", "ARRAY['a', NULL]"],
    'ints': ['ARRAY[1, 2]', 'ARRAY[7]', 'ARRAY[NULL, 1]'],
}
LITERALS |= {
    'lapse': LITERALS['iv'],
    'quot': LITERALS['dec'],
    'real': LITERALS['dec'],
    'day': LITERALS['date'],
    'code': LITERALS['int'],
    'json': LITERALS['doc'],
}

WORDS = {
    'cmp': ['=', '=', '<>', '!=', '<', '<=', '>', '>='],
    'not': ['', '', 'NOT'],
    'n': ['0', '1', '1', '2', '3', '5'],
    'pos': ['1', '2', '3', '4'],
    'shift': ['-2', '-1', '0', '1', '2', '3'],
    'share': ['0', '0.25', '0.5', '0.9', '0.95', '1'],
    'word': quoted(*TEXTS),
    'sep': quoted(',', ' ', 'b', 'ö'),
    'digits': quoted('7', '10', '200', '007', '-1'),
    'fraction': quoted('0.1', '1.50', '7', '-2.5', '1e1'),
    'truth': quoted('true', 'f', 'yes', '0'),
    'when': quoted(*TIMES, *DAYS, *(t.replace(' ', 'T') + zone for t in TIMES for zone in ('Z', '+01:00'))),
    'dated': quoted(*DAYS),
    'span': quoted(*SPANS),
    'pattern': quoted('a%', 'A%', '%b%', '_', '%', 'a_c', 'k%', '%ö%', 'K_ln', '__', '7', '%0%', ''),
    'escaped': quoted('a!%', 'a!_c', '%!%', 'a%'),
    'regex': quoted(
        'a',
        '^a',
        'b$',
        '[a-c]+',
        '^[0-9]+$',
        '(a|b)c',
        '\\d',
        '\\s',
        'ö',
        '^.$',
        '(.)b',
        'a*',
        '(\\w+) (\\w+)',
        'K.{2}n',
    ),
    'similar': quoted('a%', '(a|b)%', '[0-9]+', '_b_?', '%(ö|é)%'),
    'step': quoted('15 minutes', '1 hour', '1 day', '7 days'),
    'unit': quoted(
        'second', 'minute', 'hour', 'day', 'week', 'month', 'quarter', 'year', 'milliseconds', 'decade', 'century'
    ),
    'part': [
        'year',
        'month',
        'day',
        'hour',
        'minute',
        'second',
        'dow',
        'isodow',
        'doy',
        'week',
        'quarter',
        'isoyear',
        'milliseconds',
        'decade',
        'century',
    ],
    'zone': quoted('UTC', 'Europe/Berlin', 'America/New_York', 'Asia/Kolkata', 'Australia/Lord_Howe'),
    'layout': quoted(
        'YYYY-MM-DD',
        'HH24:MI:SS',
        'DD.MM.YY HH12:MI AM',
        'Mon DD, YYYY',
        'FMMonth FMDD',
        'Day',
        'Dy DDD',
        'IYYY-IW',
        'YYYY"Q"Q',
        'SS.MS',
        'US',
        'D ID WW',
    ),
    'picture': quoted('FM990.00', '9999.9', '0000', 'FM9,999,990.00', 'S999', 'FM999.99'),
    'key': quoted('n', 's', 'l', 'o', 'none'),
    'path': quoted('{o,k}', '{l,0}', '{l,-1}', '{n}', '{none,k}'),
    'scalar': quoted('{l,0}', '{s}', '{n}', '{none}'),
    'words': quoted('{}', '{}', '{a}', '{a,b}', '{"a b", ab}', '{a,NULL}', '{7,a}'),
    'numbers': quoted('{}', '{}', '{1}', '{1,2}', '{"7"}', '{1, NULL}'),
    'any': ['= ANY', '<> ALL'],
    'subset': quoted('{"n": 7}', '{"l": [1]}', '{}', '{"s": "a"}', '{"o": {"k": true}}'),
}

SCALARS = r"""
T: coalesce($T, $T)
T: ifnull($T, $T) => coalesce($1, $2)
T: nullif($T, $T)
T: {greatest,least}($T, $T, $T)
T: CASE WHEN $bool THEN $T ELSE $T END
T: CASE WHEN $bool THEN $T WHEN $bool THEN NULL END
T: CASE $int WHEN $int THEN $T WHEN $int THEN $T ELSE $T END
T: CASE $text WHEN $word THEN $T ELSE $T END
T: iif($bool, $T, $T) => CASE WHEN $1 THEN $2 ELSE $3 END
bool: ($T $cmp $T)
bool: ($T $cmp $T)
bool: ($T $not BETWEEN $T AND $T)
bool: ($T $not IN ($T, $T))
bool: ($T IS $not NULL)
bool: ($T IS $not DISTINCT FROM $T)

int: ($int {+,-,*} $int)
int: ($int {+,-} $int * $int - $int)
int: ($int::bigint / nullif($int::bigint, 0))
int: ($int % nullif($int, 0))
int: mod($int, nullif($int, 0))
int: (- $int)
int: abs($int)
int: ($int {&,|} $int)
int: ($int {<<,>>} $n)
int: (~ $int)
int: {gcd,lcm}($int, $int)
int: CAST($dec AS {integer,bigint}) => CAST($1::numeric AS $2)
int: $dec::int
int: CAST($bool AS integer)
int: ($bool + $int) => ($1::int::bigint + $2)
int: CAST($code AS integer)
int: ($code {+,*} $int)
int: CAST(CAST($int AS text) AS bigint)
int: TRY_CAST($text AS integer) => substring($1 FROM '^ *(-?\d+)(?:\.0*)? *\Z')::int
int: {length,char_length,character_length,octet_length,bit_length,ascii}($text)
int: regexp_count($text, $regex)
int: strpos($text, $text)
int: instr($text, $text) => strpos($1, $2)
int: position($text IN $text)
int: width_bucket($dec, 0, 10, $pos)
int: ($date - $date)
int: ($day - $date)
int: ($date - $day)
int: ($day - $day)
text: ($doc ->> 'n')
int: CAST($doc ->> 'n' AS integer)
int: ($doc -> 'l' ->> $n)::bigint
int: (($doc ->> 'n') + $int) => (($1 ->> 'n')::bigint + $2)
int: json_extract_int($doc, 'n') => ($1 ->> 'n')::int
int: unicode($text || 'a') => ascii($1 || 'a')
int: json_extract($doc, '$.l[0]') => ($1 -> 'l' ->> 0)::bigint
int: jsonb_array_length($list)
int: {json_array_length,cardinality}($list) => jsonb_array_length($2)
int: (date_part('minute', $tsz) / 2)::int
int: round(power(($int % 10)::int, 2) / 2)::int
int: round(sqrt(abs(($int % 30)::int)) / 2)::int
int: ((ARRAY[$int::int, 5])[1] / 2)
int: (SELECT count(*) FROM jsonb_array_elements($list) e WHERE e = '"a"')
text: (SELECT max(jsonb_typeof(e)) FROM jsonb_array_elements($list) e)
text: array_to_string(ARRAY[round($dec, 2), 1], 'x') => array_to_string(ARRAY[round($1::numeric, 2), 1], 'x')
text: (coalesce(round($dec, 2), 0.0) || '') => (coalesce(round($1::numeric, 2), 0.0) || '')
text: (CASE WHEN $bool THEN round($dec, 3) ELSE 0 END)::text => (CASE WHEN $1 THEN round($2::numeric, 3) ELSE 0 END)::text
int: array_length(string_to_array($text, $sep), 1)
int: (ARRAY[$int, $int])[$n]
int: cardinality(ARRAY[ARRAY[$int, $int], ARRAY[$n, $n]])
int: (SELECT count(*) FROM generate_series(DATE $dated, '2020-03-01', INTERVAL {'1 month','1 year 2 months','-100 days'}))
int: unixepoch($tsz) => floor(extract(epoch FROM $1))::bigint

big: ($big {+,-} $big)
big: ($big * $n)
big: ($big % 1000)
big: {abs,-}($big)
big: {coalesce,greatest,least,nullif}($big, $big)
bool: ($big $cmp $big)
bool: ($big $not IN ($big, $big))
text: CAST($big AS text)
fine: ($fine {+,-} $fine)
fine: ($fine * {3,0.5,-7})
fine: ($fine % 0.3)
fine: {abs,-,floor,ceil}($fine)
fine: {round,trunc}($fine, {0,2,17})
fine: CAST($fine AS numeric(38, 17))
fine: {coalesce,greatest,least,nullif}($fine, $fine)
fine: CAST(CAST($fine AS numeric(38, 18))::text AS numeric)
bool: ($fine $cmp $fine)
bool: ($fine $cmp {1,-1,0.1,1.5})
bool: ($fine $not BETWEEN $int AND $fine)
bool: ($fine $not IN ($fine, $fine))
quot: ($fine / 8)
big: CAST($fine AS bigint)
text: CAST($mixed AS text)
text: $mixed::text
dec: TRY_CAST($mixed AS decimal) => substring(replace($1, 'true', '1') FROM '^[\d.]+\Z')::numeric
bool: ($mixed {=,<>} {7,1.5}) => ($1 $2 '$3')
bool: ($mixed {=,<>} {'n/a','abc','200','true'})
bool: ($mixed IS $not NULL)

dec: $int
dec: ($dec {+,-,*} $dec)
dec: ($dec {+,-} $dec * $int)
dec: ($dec % nullif($dec, 0))
dec: {mod,div}($dec, nullif($dec, 0))
dec: (- $dec)
dec: abs($dec)
dec: {round,trunc,floor,ceil,ceiling,sign}($dec) => $1($2::numeric)
dec: {round,trunc}($dec, $shift)
dec: round($quot, $n)
dec: floor($quot) => floor($1::numeric)
dec: CAST($dec AS {decimal,numeric})
dec: CAST($dec AS decimal(12, $n))
dec: CAST($quot AS numeric(14, 2))
dec: CAST($code AS decimal)
dec: CAST($fraction AS decimal)
dec: extract($part FROM $tsz)
dec: extract($part FROM $ts)
dec: extract($part FROM $ms)
dec: extract({year,month,day,dow,doy,week,epoch} FROM $date)
dec: extract({year,month,day,dow} FROM $day)
dec: extract({hour,minute,second,epoch} FROM $time)
dec: extract({year,month,day,hour,minute,second} FROM $iv)
dec: date_part({'year','hour','dow'}, $tsz) => date_part($1, $2)::numeric
quot: ($dec::numeric / nullif($dec, 0))
quot: ($dec * 1.0 / $pos)
quot: ($int * 100.0 / nullif($int, 0))
quot: extract(epoch FROM $tsz)
quot: extract(epoch FROM $iv)
quot: (extract(epoch FROM $tsz - $tsz) / 60)
real: $quot
real: ($real {+,-,*} $real)
real: CAST($dec AS {float,double precision})
real: (CAST($int AS float) / $pos)
real: {sqrt,cbrt}(abs($dec))
real: {ln,log,log10}(abs($real) + 1)
real: log(2, abs($dec) + 1)
real: log2(abs($dec) + 1) => log(2, abs($1) + 1)
real: {exp,sinh,cosh,tan,asin,acos}(sin($dec) / 2)
real: {sin,cos}($dec)
real: {atan,tanh,asinh,degrees,radians}($real)
real: {acosh,cot}(2 + cos($dec))
real: atanh(sin($dec) / 2)
real: atan2($int, $int)
real: {power,pow}($dec, $n)
real: ($dec ^ $pos)
real: json_extract_float($doc, 'n') => ($1 ->> 'n')::float
real: (pi() * $real)
real: julianday($ms) => (extract(epoch FROM $1) / 86400 + 2440587.5)

text: ($text || $text)
text: ($text || $int)
text: ($text || $sep || $date)
text: concat($text, $int, $bool)
text: concat_ws($sep, $text, $text, $int)
text: {lower,upper,initcap,quote_ident,reverse,md5,trim,btrim,ltrim,rtrim}($text)
text: {btrim,ltrim,rtrim}($text, $word)
text: trim({BOTH,LEADING,TRAILING} $word FROM $text)
text: {substr,substring}($text, $pos)
text: {substr,substring}($text, $n, $n)
text: substring($text FROM $shift FOR $n)
text: substring($text FROM $regex)
text: {left,right}($text, $shift)
text: {lpad,rpad}($text, $n, $word)
text: {replace,translate}($text, $text, $text)
text: overlay($text PLACING $text FROM $pos FOR $n)
text: repeat($text, $shift)
text: split_part($text, $sep, {1,2,-1})
text: regexp_replace($text, $regex, {'-','<\&>',''})
text: regexp_replace($text, $regex, '-', {'g','i','gi'})
text: regexp_substr($text, $regex)
text: (regexp_match($text, $regex))[1]
text: array_to_string(string_to_array($text, $sep), '|')
text: chr(65 + $n)
text: to_hex(abs($int))
text: encode(sha256(CAST($sep AS bytea)), {'hex','base64'})
text: encode(decode(md5($text), 'hex'), 'base64')
text: CAST($int AS {text,varchar})
text: CAST($text AS varchar($pos))
text: CAST($code AS text)
text: $bool::text
text: $date::text
text: $ts::text
text: $time::text
text: $tsz::timestamptz::text
text: ($tsz::timestamptz - $tsz)::text
text: CAST($span AS interval)::text
text: CAST($dec AS decimal(12, 2))::text
text: round($dec, $n)::text
text: to_char($tsz, $layout)
text: to_char($ts, $layout)
text: to_char($date, $layout)
text: to_char($dec, $picture)
text: strftime('%Y-%m-%d %H', $tsz) => to_char($1, 'YYYY-MM-DD HH24')
text: hex($text) => upper(encode(convert_to(coalesce($1, ''), 'UTF8'), 'hex'))
text: decode_utf8(decode(hex($text), 'hex')) => coalesce($1, '')
text: char(65 + $n) => chr(65 + $1)
text: time($tsz) => to_char($1, 'HH24:MI:SS')
text: json_extract_string($doc, 's') => ($1 ->> 's')
text: ($doc ->> 's')
text: ($list ->> $shift)
text: CAST($doc #>> $scalar AS text)
text: jsonb_extract_path_text($doc, {'n','s'})
text: jsonb_typeof($doc -> $key)
text: CAST(CAST(upper(lpad(to_hex($pos * 171), 32, 'f')) AS uuid) AS text)

bool: ($bool {AND,OR} $bool)
bool: ($bool {AND,OR} $bool)
bool: ($bool OR $bool AND NOT $bool)
bool: (NOT $bool)
bool: ($bool IS $not {TRUE,FALSE})
bool: ($int $cmp $dec)
bool: ($quot $cmp $dec)
bool: ($int $cmp $digits)
bool: ($dec::numeric $cmp $fraction)
bool: ($bool = $truth)
bool: ($code $cmp $pos * 100)
bool: ($code $not IN (7, 200))
bool: ($text $cmp $word)
bool: ($text $not IN ($word, $word, $word))
bool: ($int $not IN ($n, $n, NULL))
bool: ($int = ANY (ARRAY[$n, $n]))
bool: (($int, $text) {=,<>,<} ($int, $text))
bool: ($tsz $cmp $when)
bool: ($tsz $cmp {'20200229','2020/02/29','2020-2-29','Feb 29 2020','epoch','2020-02-29 3:00 PM'})
bool: ($tsz BETWEEN $when AND $when)
bool: ($tsz $not IN ($when, $when))
bool: ($tsz $cmp $date)
bool: ($tsz $cmp $ts)
bool: ($tsz $cmp $day)
bool: ($ms $cmp $tsz)
bool: ($ms $cmp $when)
bool: ($ms $cmp $ms)
bool: ($day $cmp $dated)
bool: ($day $cmp $date)
bool: ($date $cmp $dated)
bool: ($iv $cmp $span)
bool: ($text $not LIKE $pattern)
bool: ($text LIKE $escaped ESCAPE '!')
bool: ($text $not ILIKE $pattern)
bool: ($text {~,~*,!~} $regex)
bool: ($text REGEXP $regex) => ($1 ~ $2)
bool: regexp_like($text, $regex, {'i','c'})
bool: ($text $not SIMILAR TO $similar)
bool: ($text GLOB 'a*') => ($1 LIKE 'a%')
bool: starts_with($text, $text)
bool: ends_with($text, $word) => starts_with(reverse($1), reverse($2))
bool: CAST($truth AS boolean)
bool: CAST($int AS boolean) => ($1 <> 0)
bool: ($doc @> $subset)
bool: ($subset <@ $doc)
bool: (ARRAY[$int, $dec] $cmp ARRAY[$int, $dec]) => (ARRAY[$1, $2]::numeric[] $3 ARRAY[$4, $5]::numeric[])
bool: (jsonb_build_array($int, $json) {<,>=} jsonb_build_array($int, $json))
bool: jsonb_exists($doc, $key)
bool: jsonb_exists($list, $word)
bool: ($doc -> 'n' $cmp $int) => (($1 ->> 'n')::bigint $2 $3)
bool: ($doc = $doc)

tsz: ($tsz {+,-} $iv)
tsz: ($iv + $tsz)
tsz: iso($ms) => $1
tsz: datetime($ms) => date_trunc('second', $1)
tsz: ($ms {+,-} $iv)
tsz: coalesce($tsz::timestamptz, $ms)
tsz: date_trunc($unit, $tsz)
tsz: date_trunc($unit, $ms)
tsz: date_trunc($unit, $date)
tsz: date_trunc($unit, $day)
tsz: date_trunc({'day','month','hour'}, $tsz, $zone)
tsz: date_bin($step, $tsz, TIMESTAMPTZ '1960-01-04')
tsz: ($ts AT TIME ZONE $zone)
tsz: CAST($tsz AS {timestamptz,timestamp with time zone})
tsz: CAST($ms AS timestamptz)
tsz: CAST($ts AS timestamptz)
tsz: CAST($when AS timestamptz)
tsz: CAST($tsz AS timestamptz($n))
tsz: to_timestamp(1600000000 + $int)
tsz: to_timestamp(to_char($tsz, 'DD.MM.YYYY HH24:MI'), 'DD.MM.YYYY HH24:MI')
tsz: make_timestamptz(2020, $pos, 29, $n, 30, 1.5, $zone)
ts: ($ts {+,-} $iv)
ts: ($date {+,-} $iv)
ts: ($date + $time)
ts: ($tsz AT TIME ZONE $zone)
ts: ($ms AT TIME ZONE $zone)
ts: timezone($zone, $tsz)
ts: ($tsz AT TIME ZONE INTERVAL '-03:30')
ts: date_trunc($unit, $ts)
ts: date_bin($step, $ts, TIMESTAMP '1960-01-04')
ts: CAST($tsz AS timestamp)
ts: CAST($date AS timestamp)
ts: CAST($day AS timestamp)
ts: make_timestamp(2020, $pos, 29, $n, 30, 1.5)
date: CAST($tsz AS date)
date: $ts::date
date: $ms::date
date: $day::date
date: date($tsz)
date: date($ms)
date: date($date + INTERVAL '23:59:59.999999')
date: ($date {+,-} $n)
date: ($day {+,-} $n)
date: make_date(2020, $pos, 29)
date: to_date(to_char($date, 'DD/MM/YYYY'), 'DD/MM/YYYY')
time: CAST($ts AS time)
time: CAST($tsz AS time)
time: ($time {+,-} $iv)
time: make_time($n, 30, 1.5)
iv: ($tsz - $tsz)
iv: ($ts - $ts)
iv: age($tsz, $tsz)
iv: ($ms - $tsz)
iv: ($ms - $ms)
iv: ($time - $time)
iv: ($iv {+,-} $iv)
iv: (- $iv)
iv: ($iv * $shift)
iv: ($int * INTERVAL '1 minute')
iv: ($iv / {2,4})
iv: {justify_hours,justify_days,justify_interval}($iv)
iv: date_trunc({'hour','day','minute'}, $iv)
iv: make_interval($n, $n, $n, $n, $n)
ms: millis($tsz) => date_trunc('milliseconds', $1)
ms: ($ms + $n * 1000) => ($1 + $2 * INTERVAL '1 second')

json: $doc
json: $list
json: ($doc || $doc)
json: ($list::jsonb || $list)
json: ($doc -> $key)
json: ($doc #> $path)
json: ($list -> $shift)
json: (CAST($list AS jsonb))[$shift]
json: jsonb_extract_path($doc, 'o', 'k')
json: to_jsonb($text)
json: to_jsonb($dec)
json: jsonb_build_array($int, $text, $bool, $json)
json: jsonb_build_object('a', $dec, 'b', $text, 'c', $json)
json: json_object('a', $int) => jsonb_build_object('a', $1)
json: json_remove($doc, '$.n') => ($1 - 'n')
json: to_jsonb($texts)
json: to_jsonb($ints)

texts: ARRAY[$text, $text]
texts: string_to_array($text, $sep)
texts: ($texts || $texts)
texts: ($texts || $words)
texts: ($texts || lower($text))
texts: (ARRAY['a'] || $text::text)
texts: {coalesce,nullif}($texts, $words)
texts: CASE WHEN $bool THEN $texts ELSE $words END
ints: ARRAY[$int::int, $n]
ints: ($ints || $ints)
ints: ($ints || $n)
ints: ($int::int || $ints)
ints: ($numbers || $ints)
ints: ($ints || NULL)
ints: {coalesce,greatest}($ints, $ints)
ints: coalesce($ints, $numbers)
bool: ($texts $cmp $words)
bool: ($ints $cmp $numbers)
bool: ($ints $cmp $ints)
bool: ($ints $not IN ($numbers, $numbers))
bool: ($texts IS $not DISTINCT FROM $words)
bool: ($texts {@>,<@} $texts)
bool: ($ints {@>,<@} $numbers)
bool: ($text $any ($texts))
bool: ($int $any ($ints))
bool: ($int $any ($numbers))
int: cardinality($texts)
int: array_length($ints, 1)
int: ($ints)[$pos]
text: ($texts)[$pos]
text: array_to_string($texts, $sep)
text: array_to_string($ints, $sep)

iv: $lapse::interval
iv: ($lapse::interval {+,-} $iv)
bool: ($lapse $cmp INTERVAL $span)
bool: ($lapse::interval $cmp $span)
bool: ($lapse::interval $cmp $lapse)

bool: ($code {=,<>} $code)
bool: ($code IS $not DISTINCT FROM $code)
bool: ($code $not IN ($int, $int))
bool: ($doc ->> 'n' $cmp $digits)

bool: ((random() < 0.5) IN (TRUE, FALSE))
int: CASE random() < 0.5 WHEN TRUE THEN 1 WHEN FALSE THEN 1 END
"""

# These work with GROUP BY and with OVER. $filter stands where FILTER and OVER go.
AGGREGATES = """
int: count(*) $filter
int: count(*) $filter
int: count($T) $filter
dec: sum($dec) $filter
dec: sum($int) $filter
dec: sum(NOT $bool) $filter => sum((NOT $1)::int) $2
dec: (sum($bool) $filter * 1.0) => (sum($1::int) $2 * 1.0)
dec: sum($code) $filter
big: {sum,min,max}($big) $filter
fine: {sum,min,max}($fine) $filter
quot: avg($fine) $filter
dec: total($dec) $filter => coalesce(sum($1::numeric) $2, 0)
quot: avg($dec) $filter
quot: avg($int) $filter
real: {stddev,stddev_samp,stddev_pop,variance,var_samp,var_pop}($dec) $filter
real: {sum,avg,min,max}($real) $filter
bool: {bool_and,bool_or,every}($bool) $filter
int: {min,max}($int) $filter
dec: {min,max}($dec) $filter
text: {min,max}($text) $filter
tsz: {min,max}($tsz) $filter
ts: {min,max}($ts) $filter
date: {min,max}($date) $filter
day: {min,max}($day) $filter
time: {min,max}($time) $filter
ms: {min,max}($ms) $filter
iv: {min,max,sum}($iv) $filter
"""

# These need GROUP BY. $id tells rows apart, and $dir is a direction.
GROUPS = """
int: count(DISTINCT $T)
int: count(DISTINCT $ints)
int: count(DISTINCT $fine)
int: (array_agg($int ORDER BY $fine $dir, $id))[1]
int: count(DISTINCT $code)
int: count(DISTINCT $mixed::text)
iv: {min,max}($lapse::interval)
ints: array_agg($int::int ORDER BY $id)
texts: array_agg($text ORDER BY $id) FILTER (WHERE $bool)
quot: (100 * sum($int) / nullif(count(*), 0))
dec: sum(DISTINCT $dec)
quot: avg(DISTINCT $dec)
real: percentile_cont($share) WITHIN GROUP (ORDER BY $dec)
real: median($dec) => percentile_cont(0.5) WITHIN GROUP (ORDER BY $1)
real: percentile($dec, 90) => percentile_cont(0.9) WITHIN GROUP (ORDER BY $1)
T: percentile_disc($share) WITHIN GROUP (ORDER BY $T)
T: mode() WITHIN GROUP (ORDER BY $T)
text: string_agg($text, $sep ORDER BY $id)
text: string_agg($text, $sep ORDER BY $tsz $dir, $id)
text: array_to_string(array_agg($int ORDER BY $text $dir, $id), ',')
int: (array_agg($int ORDER BY $dec $dir, $id))[1]
int: ((array_agg($int::int ORDER BY $id))[1] / 2)
int: (sum($int::int) / 2)
json: {json_agg,jsonb_agg}($dec ORDER BY $id) => jsonb_agg($2 ORDER BY $3)
text: group_concat($int ORDER BY $id) => string_agg($1::text, ',' ORDER BY $2)
json: jsonb_agg($json ORDER BY $id)
json: jsonb_object_agg(coalesce($text, ''), $int ORDER BY $id)
"""

# $peers is a window whose order may have ties. $rows has a total order, and $frame also a frame.
WINDOWS = """
int: {rank,dense_rank}() $peers
int: row_number() $rows
int: ntile($pos) $rows
real: {percent_rank,cume_dist}() $peers
T: {lag,lead}($T) $rows
T: {lag,lead}($T, $n, $T) $rows
T: {first_value,last_value}($T) $frame
T: nth_value($T, $pos) $frame
ms: {lag,lead}($ms) $rows
"""

TABLES = [SCALARS, AGGREGATES, GROUPS, WINDOWS]
# The records do not determine the results of the first ones, and PostgreSQL has nothing like the others. The manual's examples test them.
LEFT_OUT = {
    'any_value',
    'now',
    'ago',
    'current_date',
    'current_time',
    'current_timestamp',
    'localtime',
    'localtimestamp',
    'typeof',
    'quote',
    'likely',
    'likelihood',
    'zeroblob',
    'match',
    'json',
    'json_valid',
    'json_type',
    'json_quote',
    'json_group_array',
    'json_group_object',
}
