/* lib/schemas/schema: identity, compatibility, edge cases of records, and limits. tests/schema compares the usual cases with other
 * implementations. In all texts here, ' stands for ". */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "schemas/schema/schema.h"

/* A schema's first letter is its format. */
#define RECORD(fields) "A{'type':'record','name':'R','fields':[" fields "]}"
#define LOGICAL(type, name) "A{'type':'" type "','logicalType':'" name "'}"
#define DECIMAL "A{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}"
#define LIST RECORD("{'name':'next','type':['null','R']}")
#define P2(body) "Pmessage M {" body "}"
#define P3(body) "Psyntax='proto3'; message M {" body "}"
#define USING(path, body) "Psyntax='proto3'; import '" path ".proto'; message M {" body "}"
#define CLOSED(properties) "J{'additionalProperties':false,'properties':{" properties "}}"
#define BYTES(literal)                                                                                                 \
    { literal, sizeof literal - 1 }
#define COUNT(array) ((int)(sizeof array / sizeof *array))

static cnk_arena arena;
static cnk_schema *held[1024];
static int held_count;
static cnk_writer out;
static chronik_error err;

static void set_up(void) {
    cnk_arena_init(&arena, 4096, 0);
    cnk_writer_growing(&out, 0);
}

static void tear_down(void) {
    while (held_count) cnk_schema_unref(held[--held_count]);
    cnk_arena_free(&arena);
    cnk_writer_free(&out);
}

static cnk_text swapped(cnk_text text, char from, char to) {
    char *copy = cnk_arena_alloc(&arena, text.len + 1);
    for (size_t i = 0; i < text.len; i++) copy[i] = (char)(text.p[i] == from ? to : text.p[i]);
    copy[text.len] = '\0';
    return (cnk_text){copy, text.len};
}

static cnk_text quoted(const char *text) { return swapped(cnk_text_of(text), '\'', '"'); }

/* Empties the output. */
static const char *taken(void) {
    const cnk_text text = {(const char *)out.data, out.len};
    out.len = 0;
    return swapped(text, '"', '\'').p;
}

static void repeat(const char *text, int times) {
    while (times-- > 0) cnk_put(&out, text);
}

static int try_parse(cnk_text text, cnk_schema *referenced) {
    const cnk_schema_type type = *text.p == 'A'   ? CNK_SCHEMA_AVRO
                                 : *text.p == 'P' ? CNK_SCHEMA_PROTOBUF
                                                  : CNK_SCHEMA_JSON;
    const cnk_schema_reference reference = {cnk_text_of("r"), referenced};
    const int rc = cnk_schema_parse(type, (cnk_text){text.p + 1, text.len - 1}, &reference, referenced != NULL, &err,
                                    &held[held_count]);
    held_count += rc == 0;
    return rc;
}

static cnk_schema *parse_with(const char *text, cnk_schema *referenced) {
    ck_assert_msg(try_parse(quoted(text), referenced) == 0, "%.200s: %s", text, err.text);
    return held[held_count - 1];
}

static cnk_schema *parse(const char *text) { return parse_with(text, NULL); }

static const char *print(const cnk_schema *schema, cnk_schema_form form) {
    ck_assert_int_eq(cnk_schema_print(schema, form, &out), 0);
    return taken();
}

static void expect_error(int rc, int expected, const char *words) {
    ck_assert_int_eq(rc, expected);
    ck_assert_msg(strstr(err.text, quoted(words).p), "%s", err.text);
}

/* ---- identity ----------------------------------------------------------------------------------------------------- */

START_TEST(a_primitive_in_braces_is_its_name) {
    ck_assert_str_eq(print(parse("A { 'type': 'string' }"), CNK_SCHEMA_CANONICAL), "'string'");
    ck_assert_str_eq(print(parse("A{'x':1,'type':'string'}"), CNK_SCHEMA_CANONICAL), "{'type':'string','x':1}");
}
END_TEST

START_TEST(a_repeated_namespace_makes_no_new_schema) {
#define NESTED(name)                                                                                                   \
    "{'type':'record','name':'R','namespace':'n','fields':[{'name':'f','type':{'type':'record'," name ",'fields':[]}}" \
    "]}"
    ck_assert_str_eq(print(parse("A" NESTED("'name':'I','namespace':'n'")), CNK_SCHEMA_CANONICAL),
                     NESTED("'name':'I'"));
    ck_assert_str_eq(print(parse("A" NESTED("'name':'n.I'")), CNK_SCHEMA_CANONICAL), NESTED("'name':'I'"));
    ck_assert_str_ne(print(parse("A" NESTED("'name':'I','namespace':''")), CNK_SCHEMA_CANONICAL), NESTED("'name':'I'"));
}
END_TEST

static const char *const reordered[][2] = {
    {P3("int32 a=1; map<bool,M> b=2; oneof o {M c=3; M d=5;} map<bool,M> e=4;"),
     P3("map<bool,M> e=4; oneof o {M d=5; .M c=3;} map<bool,M> b=2; int32 a=1;")},
    {"A{'type':'int','a':1,'b':2}", "A{'type':'int','b':2,'a':1}"},
    {CLOSED("'a':{},'b':true"), CLOSED("'b':true,'a':{}")},
};

START_TEST(normalizing_ignores_the_order) {
    const cnk_schema *a = parse(reordered[_i][0]), *b = parse(reordered[_i][1]);
    ck_assert_str_ne(print(a, CNK_SCHEMA_CANONICAL), print(b, CNK_SCHEMA_CANONICAL));
    ck_assert_str_eq(print(a, CNK_SCHEMA_NORMALIZED), print(b, CNK_SCHEMA_NORMALIZED));
}
END_TEST

START_TEST(built_in_imports_need_no_reference) {
    const cnk_schema *schema = parse(
        "Psyntax='proto3'; import 'confluent/meta.proto'; import 'confluent/type/variant.proto'; import "
        "'google/type/money.proto';"
        "message M { google.type.Money m = 1 [(confluent.field_meta).tags='PII']; confluent.type.Variant v = 2; }");
    const char *text = print(schema, CNK_SCHEMA_CANONICAL);
    ck_assert(strstr(text, "  google.type.Money m = 1 [(confluent.field_meta) = { tags: ['PII'] }];\n"));
    cnk_put(&out, "P");
    ck_assert_str_eq(print(parse(print(schema, CNK_SCHEMA_SERIALIZED)), CNK_SCHEMA_CANONICAL), text);
}
END_TEST

START_TEST(the_text_of_other_registries_is_read) {
    const cnk_schema *schema = parse(P3("repeated AEntry a=1 [(no.import)={x:1}]; message AEntry {option "
                                        "map_entry=true; optional string key=1; optional M value=2;}"));
    ck_assert_str_eq(print(schema, CNK_SCHEMA_CANONICAL),
                     "syntax = 'proto3';\n\nmessage M {\n  map<string, M> a = 1 [(no.import) = { x: 1 }];\n}\n");
}
END_TEST

START_TEST(export_and_local_survive_both_forms) {
    const char *text =
        "Pedition = '2024';\n\nexport message M {\n  export message = 1;\n\n  local enum E {\n    A = 0;\n"
        "  }\n}\n\nmessage export {\n}\n";
    const cnk_schema *schema = parse(text);
    ck_assert_str_eq(print(schema, CNK_SCHEMA_CANONICAL), text + 1);
    cnk_put(&out, "P");
    ck_assert_str_eq(print(parse(print(schema, CNK_SCHEMA_SERIALIZED)), CNK_SCHEMA_CANONICAL), text + 1);
    expect_error(try_parse(quoted("Pedition='2023'; local message M {}"), NULL), CHRONIK_EINVAL, "edition 2024");
}
END_TEST

/* A schema, and two versions of its reference. */
static const char *const referring[][3] = {
    {"A['null','R']", RECORD("{'name':'a','type':'int'}"), RECORD("{'name':'a','type':'string'}")},
    {"Psyntax = 'proto3';\n\nimport 'r';\n\nmessage O {\n  M m = 1;\n}\n", P3("int32 a=1;"), P3("string a=1;")},
    {"J{'$ref':'r#/properties/a~1b'}", CLOSED("'a/b':{'type':'integer'}"), CLOSED("'a/b':{'type':'string'}")},
};

START_TEST(references_count_but_are_not_printed) {
    const char *const *texts = referring[_i];
    const cnk_schema *schema = parse_with(texts[0], parse(texts[1]));
    ck_assert_str_eq(print(schema, CNK_SCHEMA_CANONICAL), texts[0] + 1);
    ck_assert_int_eq(cnk_schema_check(schema, parse_with(texts[0], parse(texts[1])), NULL, NULL), 0);
    ck_assert_int_eq(cnk_schema_check(schema, parse_with(texts[0], parse(texts[2])), NULL, NULL), 1);
    expect_error(try_parse(quoted(texts[0]), parse(referring[(_i + 1) % 3][1])), CHRONIK_EINVAL, "must have the type");
}
END_TEST

static const char *const invalid[][2] = {
    {"A", "empty"},
    {"A{", "not JSON"},
    {"A'\xff'", "not UTF-8"},
    {RECORD("{'name':'a','type':'X'}"), "a: the type 'X' is unknown"},
    {RECORD("{'name':'a'}"), "a: the type is missing"},
    {RECORD("{'name':'a-b','type':'int'}"), "only letters"},
    {"A['int',{'type':'int'}]", "'int' occurs twice"},
    {"A{'type':'fixed','name':'F','size':-1}", "'size'"},
    {"A{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "one of its symbols"},
    {P3("\nint32 a 1;"), "line 2: expected = but found 1"},
    {P3("N a = 1;"), "M.a: the type 'N' is unknown"},
    {USING("other", ""), "'other.proto' is not built in"},
    {"Pnonsense", "neither .proto text nor"},
    {CLOSED("'a':{'type':'text'}"), "a: 'type' must be"},
    {"J{'$ref':'#/$defs/a'}", "has no target"},
    {"J[]", "must be an object"},
};

START_TEST(an_invalid_schema_is_explained) {
    expect_error(try_parse(quoted(invalid[_i][0]), NULL), CHRONIK_EINVAL, invalid[_i][1]);
}
END_TEST

/* ---- compatibility ------------------------------------------------------------------------------------------------ */

#define TYPE(name) "{'type':'" name "'}"
#define EVENT(kind) "{'type':'object','required':['kind'],'properties':{'kind':{'const':'" kind "'}}}"

/* Two schemas, why the first cannot read the second, and the reverse. */
static const char *const changes[][4] = {
    {"A'int'", "J{}", "SCHEMA_TYPE_CHANGED", "SCHEMA_TYPE_CHANGED"},
    {LIST, LIST},
    {RECORD("{'name':'a','type':'string','default':null}"), RECORD(""), "at a: the writer lacks this field, and"},
    {RECORD("{'name':'a','type':{'type':'array','items':'int'},'default':[1.5]}"), RECORD(""), "no value of its type"},
    {RECORD("{'name':'a','type':['string','null'],'default':null}"), RECORD("")},
    {RECORD("{'name':'a','type':{'type':'map','values':'R'},'default':{'k':{'a':{}},'l':{}}}"), RECORD("")},
    {RECORD("{'name':'a','type':'string','default':null}"), RECORD("{'name':'a','type':'string'}")},
    {LIST, RECORD(""), "READER_FIELD_MISSING_DEFAULT_VALUE at next: "},
    {P3("int32 a=1; string b=2; M c=3; enum E {A=0;}"),
     P3("E x=1; repeated bytes b=2; oneof o {M c=3;} M d=4; enum E {B=0;}")},
    {P3("M c=3;"), P3("oneof o {M c=3; M d=4;}"), "ONEOF_FIELD_REMOVED"},
    {P3("int32 a=1;"), P3("sint32 a=1;"), "FIELD_SCALAR_KIND_CHANGED at M.a: field 1 is int32", "is sint32"},
    {P3("M a=1;"), P3("bytes a=1;"), "FIELD_KIND_CHANGED", "FIELD_KIND_CHANGED"},
    {P3("M a=1;"), P3("N a=1; message N {}"), "MESSAGE_REMOVED at M.N", "FIELD_NAMED_TYPE_CHANGED"},
    {P3("bool a=1;"), P3("repeated bool a=1;"), "NUMERIC_LABEL", "NUMERIC_LABEL"},
    {P3("map<int32,M> a=1;"), P3("map<int64,M> b=1;")},
    {P3("map<int32,M> a=1;"), P3("map<string,M> a=1;"), "at M.a.key", "at M.a.key"},
    {P2("required M a=1;"), P2(""), "REQUIRED_FIELD_ADDED", "REQUIRED_FIELD_REMOVED"},
    {P3("oneof o {M a=1; M b=2;}"), P3("M a=1; M b=2;"), "MULTIPLE_FIELDS_MOVED_TO_ONEOF"},
    {P3("oneof o {M a=1; M b=2;}"), P3("oneof o {M a=1;} M b=2;"), "MOVED_TO_EXISTING_ONEOF", "ONEOF_FIELD_REMOVED"},
    {P3("oneof p {M a=1;}"), P3("oneof o {M a=1; M b=2;}"), "ONEOF_FIELD_REMOVED"},
    {P3("oneof p {M a=1; M b=2;}"), P3("oneof o {M a=1; M b=2;}")},
    {P3(""), P3("oneof o {M a=1; M b=2;}")},
    {P3("optional M a=1;"), P3("")},
    {"Ppackage a;", "Ppackage b;", "PACKAGE_CHANGED", "PACKAGE_CHANGED"},
    {"J{'title':'a','not':{'title':'a','const':1}}", "J{'x-own':1,'not':{'const':1.0}}"},
    {"J{'type':'integer'}", "J{'type':['number','null']}", "TYPE_NARROWED"},
    {CLOSED(""), CLOSED("'a':{'type':'string'}"), "PROPERTY_REMOVED_FROM_CLOSED"},
    {"J{'properties':{'a':{'type':'string'}}}", "Jtrue", "PROPERTY_ADDED_TO_OPEN"},
    {CLOSED(""), "J{}", "ADDITIONAL_PROPERTIES_REMOVED"},
    {"J{'required':['a']}", "J{}", "REQUIRED_ATTRIBUTE_ADDED"},
    {"J{'required':['a'],'properties':{'a':{'default':1}}}", "J{}"},
    {"J{'items':{'enum':['a',null]}}", "J{'items':{'enum':[null,'b','a']}}", "at items: the reader's 'enum' lacks b"},
    {"J{'maximum':9007199254740992}", "J{'maximum':9007199254740993}", "'maximum'"},
    {"J{'pattern':'a'}", "J{'pattern':'b'}", "'pattern' differs", "'pattern' differs"},
    {"J{'not':{'minimum':1}}", "J{'not':{'minimum':2}}", "'not' differs"},
    {"J{'multipleOf':0.3}", "J{'multipleOf':1e-2}", "'multipleOf' differs"},
    {"J{'anyOf':[" TYPE("string") "," TYPE("null") "]}",
     "J{'anyOf':[" TYPE("string") "," TYPE("integer") "," TYPE("null") "]}", "SUM_TYPE_NARROWED"},
    {"J{'oneOf':[" TYPE("string") "," TYPE("null") "]}", "J{'anyOf':[" TYPE("null") "," TYPE("string") "]}"},
    {"J{'oneOf':[" TYPE("string") "," TYPE("null") "]}", "J{'type':['null','string']}"},
    {"J{'oneOf':[{'const':'a'},{'const':'b'}]}", "J{'enum':['b','c','a']}", "SUM_TYPE_NARROWED"},
    {"J{'oneOf':[" EVENT("a") "," EVENT("b") "]}", "J{'oneOf':[" EVENT("c") "," EVENT("b") "," EVENT("a") "]}",
     "SUM_TYPE"},
    {"J{'oneOf':[{'required':['a']},{'required':['b']}]}", "J{'oneOf':[{'required':['b']},{'required':['a']}]}"},
    {"J{'oneOf':[{'required':['a']}]}", "J{'oneOf':[{'required':['b']},{'required':['a']}]}", "REQUIRED_ATTRIBUTE",
     "BRANCHES_OVERLAP"},
    {"J{'allOf':[" TYPE("string") ",{'maxLength':5}]}", "J{'maxLength':6,'allOf':[" TYPE("string") "]}",
     "BOUND_NARROWED at allOf"},
    {"J{'items':[" TYPE("null") "],'additionalItems':false}", "J{'prefixItems':[" TYPE("null") ",true],'items':false}",
     "at items"},
    {"J{'allOf':[{'properties':{'a':true}}],'unevaluatedProperties':false}",
     "J{'allOf':[{'properties':{'a':true,'b':{'minimum':1}}}],'unevaluatedProperties':false}", "lacks 'b'"},
    {"J{'properties':{'n1':" TYPE("null") "},'additionalProperties':false}",
     "J{'patternProperties':{'^n':" TYPE("null") "},'additionalProperties':false}", "only the writer allows '^n'"},
    {"J{'type':'string'}", "J{'oneOf':[{'type':'null'},{'type':'string'}]}", "TYPE_NARROWED"},
    {CLOSED("'a':{'$ref':'#'},'b':{'minimum':1}"), CLOSED("'a':{'$ref':'#'},'b':{'minimum':0}"), "BOUND_NARROWED at b"},
    {"J{'$ref':'#'}", "J{'$ref':'#'}"},
    {"J{'$ref':'#a','$defs':{'x':{'$anchor':'a','type':'null'}}}", "J{'type':'null'}"},
};

START_TEST(changes_have_their_reasons) {
    for (int reader = 0; reader < 2; reader++) {
        const int count = cnk_schema_check(parse(changes[_i][reader]), parse(changes[_i][!reader]), &out, &err);
        const char *reasons = taken(), *expected = changes[_i][2 + reader];
        ck_assert_msg(expected ? count > 0 && strstr(reasons, expected) : count == 0, "%d: %s", count, reasons);
    }
}
END_TEST

/* ---- records ------------------------------------------------------------------------------------------------------ */

enum { DECODES = 1, ENCODES, BOTH };

static const struct {
    const char *schema;
    cnk_text payload;
    int outcome; /* or the decoder's error */
    const char *json;
} records[] = {
    {"A'bytes'", BYTES("abc"), BOTH, "'YWJj'"},
    {DECIMAL, BYTES("\xfb"), BOTH, "-0.05"},
    {DECIMAL, BYTES("\0\xc8"), ENCODES, "2"},
    {LOGICAL("long", "timestamp-millis"), BYTES("\1"), BOTH, "'1969-12-31T23:59:59.999Z'"},
    {LOGICAL("long", "timestamp-millis"), BYTES("\0"), ENCODES, "'1970-01-01T01:30:00+01:30'"},
    {LOGICAL("long", "timestamp-nanos"), BYTES("\xff\xff\xff\xff\xff\xff\xff\xff\xff\1"), BOTH,
     "'1677-09-21T00:12:43.145224192Z'"},
    {LOGICAL("int", "date"), BYTES("\xfe\xff\xff\xff\x0f"), BOTH, "2147483647"},
    {"A['float','double','long']", BYTES("\4\2"), BOTH, "1"},
    {"A['float','double']", BYTES("\2\1\0\0\0\0\0\xf0\x3f"), BOTH, "1.0000000000000002"},
    {"A['string','float']", BYTES("\2\0\0\x80\x3f"), ENCODES, "1"},
    {RECORD("{'name':'a','type':'bytes','default':'\\u00ff'}"), BYTES("\2\xff"), ENCODES, "{}"},
    {"A{'type':'array','items':'int'}", BYTES("\3\4\2\4\2\6\0"), DECODES, "[1,2,3]"},
    {"A{'type':'array','items':'int'}", BYTES("\3\6\2\4\0"), CHRONIK_EPROTO, ""},
    {"A{'type':'array','items':'null'}", BYTES("\x80\x80\x80\x80\x80\x80\x80\x80\x80\1\0"), CHRONIK_ETOOLARGE, ""},
    {RECORD("{'name':'a','type':'R'}"), BYTES(""), CHRONIK_ETOOLARGE, ""},
    {"A'string'", BYTES("\1a"), CHRONIK_EPROTO, ""},
    {"A'string'", BYTES("\4a"), CHRONIK_EPROTO, ""},
    {"A'string'", BYTES("\2ab"), CHRONIK_EPROTO, ""},
    {"A'long'", BYTES("\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\0"), CHRONIK_EPROTO, ""},
    {"A'int'", BYTES("\x80\x80\x80\x80\x10"), CHRONIK_EPROTO, ""},
    {"A'boolean'", BYTES("\2"), CHRONIK_EPROTO, ""},
    {LIST, BYTES("\4"), CHRONIK_EPROTO, ""},
    {P3("int32 a=1; optional int32 b=2; repeated M c=3;"), BYTES("\0"), BOTH, "{'a':0,'c':[]}"},
    {P3("repeated int32 a=1;"), BYTES("\0\x08\1\x13\x08\7\x14\x0a\2\2\3\x0a\0"), DECODES,
     "{'a':[1,2,3],'@unknown':'0x13080714'}"},
    {P3("map<bool,M> m=1; message N {bool n=1;}"), BYTES("\4\0\2\x08\1"), BOTH, "{'n':true}"},
    {P3("map<bool,M> m=1; message N {bool n=1;}"), BYTES("\4\0\0\x08\1"), DECODES, "{'n':true}"},
    {USING("confluent/types/decimal", "confluent.type.Decimal d=1;"), BYTES("\0\x0a\7\x0a\1\x78\x10\3\x18\2"), BOTH,
     "{'d':1.20}"},
    {P3(""), BYTES("\2\2"), CHRONIK_ENOTFOUND, ""},
    {P3(""), BYTES("\2\1"), CHRONIK_EPROTO, ""},
    {P3("string a=1;"), BYTES(""), DECODES, "{'a':''}"},
    {P3("string a=1;"), BYTES("\x0a\5hello"), DECODES, "{'a':'hello'}"},
    {P3("string a=1;"), BYTES("\x0a\6hello"), CHRONIK_EPROTO, ""},
    {P3(""), BYTES("\0\x0b\x14"), CHRONIK_EPROTO, ""},
    {P3(""), BYTES("\0\x0c"), CHRONIK_EPROTO, ""},
    {P3(""), BYTES("\0\x0a\2a"), CHRONIK_EPROTO, ""},
    {P3(""), BYTES("\0\x08\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\0"), CHRONIK_EPROTO, ""},
    {"J{}", BYTES("[1, 2]"), BOTH, "[1, 2]"},
    {"J{}", BYTES("[1,"), CHRONIK_EPROTO, ""},
};

START_TEST(records_become_json_and_back) {
    const cnk_schema *schema = parse(records[_i].schema);
    const cnk_text payload = records[_i].payload;
    const int outcome = records[_i].outcome;
    if (outcome != ENCODES) {
        cnk_put(&out, ",");
        ck_assert_int_eq(cnk_schema_json(schema, NULL, payload.p, payload.len, &out), outcome < 0 ? outcome : 0);
        ck_assert(!out.error && out.len > 0);
        ck_assert_str_eq(taken() + 1, records[_i].json);
    }
    if (outcome < ENCODES) return;
    const char *message = cnk_schema_message_of(schema, payload.p, payload.len);
    ck_assert_msg(cnk_schema_encode(schema, message, true, quoted(records[_i].json), &out, &err) == 0, "%s", err.text);
    ck_assert(cnk_text_equal(payload, (cnk_text){(const char *)out.data, out.len}));
}
END_TEST

static const char *const misfits[][3] = {
    {LIST, "{'next':{'next':1}}", "next.next: expected an object"},
    {LIST, "{}", "next: the field is missing"},
    {LIST, "{'nxt':null}", "no field 'nxt'"},
    {"A'int'", "2147483648", "32 bits"},
    {"A'float'", "1e39", "fits a float"},
    {"A['int','boolean']", "''", "no branch"},
    {DECIMAL, "0.001", "2 behind it"},
    {DECIMAL, "100", "2 digits before"},
    {LOGICAL("int", "date"), "'2026-02-30'", "like '2026-12-24'"},
    {LOGICAL("int", "time-millis"), "'00:00:00.0001'", "cannot hold"},
    {P3("uint64 a=1;"), "{'a':-1}", "a: expected an unsigned"},
    {P3("bytes a=1;"), "{'a':'hello'}", "base64"},
    {P3("oneof o {M a=1; M b=2;}"), "{'a':{},'b':{}}", "oneof 'o'"},
    {P2("required M a=1;"), "{'a':null}", "required field 'a'"},
};

START_TEST(json_that_does_not_fit_is_explained) {
    expect_error(cnk_schema_encode(parse(misfits[_i][0]), "", true, quoted(misfits[_i][1]), &out, &err), CHRONIK_EINVAL,
                 misfits[_i][2]);
    ck_assert_uint_eq(out.len, 0);
}
END_TEST

#define NUMBER RECORD("{'name':'n','type':['int','long','null']}")
#define ANY USING("google/protobuf/any", "google.protobuf.Any a=1; int32 n=2;")
#define EVENTS                                                                                                         \
    "A[{'type':'record','name':'Made','fields':[{'name':'id','type':'int'}]},{'type':'record','name':'Gone','fields':" \
    "[{'name':'id','type':'int'}]}]"
/* A schema, JSON, and the bare record in hex, or the error. */
static const char *const strict[][3] = {
    {"A['null','bytes','string']", "'test'", "fits the branches bytes and string; name one, as in {'string': "},
    {"A['null','bytes','string']", "{'string':'test'}", "040874657374"},
    {"A['null','bytes','string']", "'hi'", "04046869"},
    {"A['int','long']", "1", "fits the branches int and long"},
    {NUMBER, "{'n':1}", "0002"},
    {NUMBER, "{'n':1,'n@type':'long'}", "0202"},
    {NUMBER, "{'n':null,'n@type':'long'}", "04"},
    {NUMBER, "{'n':1,'n@type':'float'}", "n: 'n@type' must be the full name of a branch"},
    {NUMBER, "{'n':1,'m@type':'long'}", "no field 'm@type'"},
    {NUMBER, "{'n':1,'@type':'S'}", "'@type' must be R"},
    {NUMBER, "{'n':1,'@lost':true}", "remove '@lost'"},
    {EVENTS, "{'id':1,'@type':'Gone'}", "0202"},
    {P3("int32 a=1;"), "{'a':1,'@unknown':'0x1002'}", "08011002"},
    {P3("int32 a=1;"), "{'@unknown':'0x0802'}", "fields that M lacks"},
    {P3("int32 a=1;"), "{'@unknown':'0x12'}", "fields that M lacks"},
    {ANY, "{'a':{'type_url':'/M','@value':{'n':1}}}", "0a080a022f4d12021001"},
    {ANY, "{'a':{'type_url':'/M','value':'EAE=','@value':{'n':2}}}", "a.@value: it differs from 'value'"},
    {ANY, "{'a':{'type_url':'/N','@value':{}}}", "must name a message"},
    {EVENTS, "{'id':1}", "fits the branches Made and Gone"},
    {EVENTS, "{'Gone':{'id':1}}", "0202"},
    {EVENTS, "{'Gone':{'id':'1'}}", "id: expected an integer"},
    {P3("int64 order_id=1; bool b=2 [json_name='paid'];"), "{'orderId':'7','paid':true}", "08071001"},
    {P3("int64 order_id=1;"), "{'orderId':1,'order_id':2}", "occurs twice"},
    {P3("int64 order_id=1;"), "{'orderid':1}", "no field 'orderid'"},
    {P3("int64 order_id=1;"), "{'orderId':''}", "expected an integer"},
};

START_TEST(a_branch_is_never_guessed_and_protobufs_own_json_is_taken) {
    const int rc = cnk_schema_encode(parse(strict[_i][0]), "", false, quoted(strict[_i][1]), &out, &err);
    char hex[64] = "";
    for (size_t i = 0; i < out.len; i++) snprintf(hex + 2 * i, 3, "%02x", out.data[i]);
    if (strict[_i][2][0] != '0')
        expect_error(rc, CHRONIK_EINVAL, strict[_i][2]);
    else
        ck_assert_msg(rc == 0 && strcmp(hex, strict[_i][2]) == 0, "%s %s", hex, err.text);
}
END_TEST

START_TEST(a_message_is_found_by_name) {
    const cnk_schema *schema = parse("Psyntax='proto3'; package p; message A {bool a=1; message B {bool b=1;}}");
    const char *const names[] = {"", "A.B", "p.A.B"};
    for (int i = 0; i < COUNT(names); i++) ck_assert_int_eq(cnk_schema_json(schema, names[i], NULL, 0, &out), 0);
    ck_assert_str_eq(taken(), "{'a':false}{'b':false}{'b':false}");
    ck_assert_int_eq(cnk_schema_json(schema, "A.a", NULL, 0, &out), CHRONIK_ENOTFOUND);
}
END_TEST

START_TEST(protobuf_is_read_without_a_schema) {
    const cnk_text payload = BYTES("\0\x18\1\x12\x0a\x0a\x08München\x08\7\x18\2\x25\0\0\xc0\x3f\x2a\1\xff\x35\5\0\0\0");
    ck_assert_int_eq(cnk_schema_json_by_numbers(true, payload.p, payload.len, &out), 0);
    ck_assert_str_eq(taken(), "{'1':7,'2':{'1':'München'},'3':[1,2],'4':1.5,'5':'/w==','6':5}");
    ck_assert_int_eq(cnk_schema_json_by_numbers(false, payload.p, payload.len, &out), CHRONIK_EPROTO);
    ck_assert_int_eq(cnk_schema_json_by_numbers(false, NULL, 0, &out), CHRONIK_EPROTO);
}
END_TEST

/* ---- limits ------------------------------------------------------------------------------------------------------- */

START_TEST(schemas_have_limits) {
    static const char *const levels[][3] = {{"A", "{'type':'map','values':", "'int'"},
                                            {"J", "{'not':", "{}"},
                                            {"P", "message M {", "message M {map<bool,M> m=1;}"}};
    for (int i = 0; i < 2 * COUNT(levels); i++) {
        cnk_put(&out, levels[i / 2][0]);
        repeat(levels[i / 2][1], CNK_SCHEMA_DEPTH_MAX - 1 + i % 2);
        cnk_put(&out, levels[i / 2][2]);
        repeat("}", CNK_SCHEMA_DEPTH_MAX - 1 + i % 2);
        expect_error(try_parse(quoted(taken()), NULL), i % 2 ? CHRONIK_ETOOLARGE : 0, i % 2 ? "64 levels" : "");
    }
    repeat("J{}             ", CNK_SCHEMA_TEXT_BYTES_MAX / 16 + 1);
    expect_error(try_parse(quoted(taken()), NULL), CHRONIK_ETOOLARGE, "1048576 bytes");
    cnk_schema *last = NULL;
    for (int i = 0; i <= CNK_SCHEMA_REFERENCES_MAX; i++) last = parse_with("J{}", last);
    expect_error(try_parse(quoted("J{}"), last), CHRONIK_ETOOLARGE, "256 references");
}
END_TEST

static int decode(const cnk_schema *schema, const char *data, size_t len) {
    const int rc = cnk_schema_json(schema, "", data, len, &out);
    out.len = 0;
    return rc;
}

START_TEST(records_have_limits) {
    char deep[CNK_SCHEMA_JSON_DEPTH_MAX + 1] = {0};
    memset(deep, 2, sizeof deep - 1);
    ck_assert_int_eq(decode(parse(LIST), deep + 1, sizeof deep - 1), 0);
    ck_assert_int_eq(decode(parse(LIST), deep, sizeof deep), CHRONIK_ETOOLARGE);
    ck_assert_int_eq(decode(parse(P3("")), memset(deep, 0x0b, sizeof deep), sizeof deep), CHRONIK_ETOOLARGE);
    /* Two blocks of 524,288 values. */
    ck_assert_int_eq(decode(parse("A{'type':'array','items':'null'}"), "\x80\x80\x40\x80\x80\x40", 7),
                     CHRONIK_ETOOLARGE);
    cnk_put(&out, "A{'type':'array','items':{'type':'record','name':'R','fields':[{'type':'null','name':'");
    repeat("n", 1000);
    cnk_put(&out, "'}]}}");
    const cnk_schema *wordy = parse(taken());
    ck_assert_int_eq(decode(wordy, "\x80\x80\2", 4), 0); /* 16,384 records */
    ck_assert_int_eq(decode(wordy, "\x80\x80\3", 4), CHRONIK_ETOOLARGE);
}
END_TEST

START_TEST(many_and_deep_branches_are_matched) {
    const cnk_schema *events[2], *nested[2];
    for (int n = 0; n < 2; n++) {
        cnk_put(&out, "J{'oneOf':[" TYPE("null"));
        for (int i = 0; i < 150 + n; i++) cnk_putf(&out, "," EVENT("%d"), n ? 150 - i : i);
        cnk_put(&out, "]}");
        events[n] = parse(taken());
        cnk_put(&out, "J{'$ref':'#/$defs/30','$defs':{'0':");
        cnk_put(&out, n ? TYPE("number") : TYPE("integer"));
        for (int i = 0; i < 30; i++)
            cnk_putf(&out,
                     ",'%d':{'anyOf':[{'type':'array','items':{'$ref':'#/$defs/%d'}},"
                     "{'type':'object','additionalProperties':{'$ref':'#/$defs/%d'}}]}",
                     i + 1, i, i);
        cnk_put(&out, "}}");
        nested[n] = parse(taken());
    }
    for (int n = 0; n < 2; n++) {
        ck_assert_int_eq(cnk_schema_check(events[n], events[!n], NULL, NULL), !n);
        const int count = cnk_schema_check(nested[n], nested[!n], NULL, NULL);
        ck_assert_msg(n ? count == 0 : count > 0, "%d", count);
    }
}
END_TEST

START_TEST(a_check_ends) {
    /* Each record has the one before it twice: 2^60 paths, but 60 pairs. */
    cnk_put(&out, "A[{'type':'fixed','name':'R0','size':1}");
    for (int i = 0; i < 60; i++)
        cnk_putf(&out, ",{'type':'record','name':'R%d','fields':[{'name':'a','type':'R%d'},{'name':'b','type':'R%d'}]}",
                 i + 1, i, i);
    cnk_put(&out, "]");
    const char *text = taken();
    ck_assert_int_eq(cnk_schema_check(parse(text), parse(text), NULL, NULL), 0);
    ck_assert_int_eq(cnk_schema_check(parse("A'int'"), parse(text), NULL, NULL), CNK_SCHEMA_REASONS_MAX);
    /* Arrays in an enum are compared one by one. */
    const cnk_schema *enums[2];
    for (int n = 0; n < 2; n++) {
        cnk_put(&out, "J{'enum':[0");
        for (int i = 0; i < 2000 + n; i++) cnk_putf(&out, ",['%d']", i);
        cnk_put(&out, "]}");
        enums[n] = parse(taken());
    }
    expect_error(cnk_schema_check(enums[1], enums[0], &out, &err), CHRONIK_ETOOLARGE, "steps");
}
END_TEST

#ifdef CNK_TEST_HOOKS
static int use(cnk_text text, cnk_text json, cnk_writer *record) {
    int rc = try_parse(text, NULL);
    if (rc) return rc;
    const cnk_schema *schema = held[0];
    cnk_write_bytes(&out, text.p, 1);
    rc = cnk_schema_print(schema, *text.p == 'P' ? CNK_SCHEMA_SERIALIZED : CNK_SCHEMA_NORMALIZED, &out);
    if (!rc) rc = try_parse((cnk_text){(const char *)out.data, out.len}, held[0]);
    if (!rc) rc = cnk_schema_check(schema, held[1], &out, &err);
    if (!rc) rc = cnk_schema_encode(schema, "", true, json, record, &err);
    if (!rc) rc = cnk_schema_json(schema, NULL, record->data, record->len, &out);
    return rc || *text.p != 'P' ? rc : cnk_schema_json_by_numbers(true, record->data, record->len, &out);
}

START_TEST(each_allocation_may_fail) {
    static const char *const texts[] = {
        RECORD("{'name':'a','aliases':['b'],'type':['int',{'type':'array','items':'int'}]}"),
        CLOSED("'a':{'$id':'a'},'b':{'$ref':'#'}"),
        USING("google/protobuf/struct", "optional google.protobuf.Value a=1 [deprecated=true]; map<bool,M> m=2;")};
    cnk_put(&out, "{'a':[0");
    repeat(",1", 200);
    cnk_put(&out, "]}");
    const cnk_text text = quoted(texts[_i]), json = quoted(taken());
    for (long n = 0, rc = 1; rc; n++) {
        cnk_writer record;
        cnk_writer_growing(&record, 0);
        cnk_mem_fail_at(n);
        rc = use(text, json, &record);
        cnk_mem_fail_at(-1);
        ck_assert_msg(rc ? rc == CHRONIK_ENOMEM : n > 5, "allocation %ld: %s", n, err.text);
        while (held_count) cnk_schema_unref(held[--held_count]);
        cnk_writer_free(&record);
        out.len = 0;
    }
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("schema");
    TCase *t = tcase_create("schema");
    tcase_add_checked_fixture(t, set_up, tear_down);
    tcase_add_test(t, a_primitive_in_braces_is_its_name);
    tcase_add_test(t, a_repeated_namespace_makes_no_new_schema);
    tcase_add_loop_test(t, normalizing_ignores_the_order, 0, COUNT(reordered));
    tcase_add_test(t, built_in_imports_need_no_reference);
    tcase_add_test(t, the_text_of_other_registries_is_read);
    tcase_add_test(t, export_and_local_survive_both_forms);
    tcase_add_loop_test(t, references_count_but_are_not_printed, 0, COUNT(referring));
    tcase_add_loop_test(t, an_invalid_schema_is_explained, 0, COUNT(invalid));
    tcase_add_loop_test(t, changes_have_their_reasons, 0, COUNT(changes));
    tcase_add_loop_test(t, records_become_json_and_back, 0, COUNT(records));
    tcase_add_loop_test(t, json_that_does_not_fit_is_explained, 0, COUNT(misfits));
    tcase_add_loop_test(t, a_branch_is_never_guessed_and_protobufs_own_json_is_taken, 0, COUNT(strict));
    tcase_add_test(t, a_message_is_found_by_name);
    tcase_add_test(t, protobuf_is_read_without_a_schema);
    tcase_add_test(t, schemas_have_limits);
    tcase_add_test(t, records_have_limits);
    tcase_add_test(t, many_and_deep_branches_are_matched);
    tcase_add_test(t, a_check_ends);
#ifdef CNK_TEST_HOOKS
    tcase_add_loop_test(t, each_allocation_may_fail, 0, 3);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
