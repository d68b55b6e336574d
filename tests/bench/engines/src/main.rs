//! Tantivy's side of tests/bench/search. Lucene.java says what is read and printed.
use serde_json::{json, Value};
use std::ops::Bound;
use tantivy::aggregation::AggregationCollector;
use tantivy::collector::{Count, TopDocs};
use tantivy::query::{AllQuery, BooleanQuery, PhraseQuery, Query, RangeQuery, TermQuery};
use tantivy::schema::{IndexRecordOption, Schema, FAST, INDEXED, TEXT};
use tantivy::{Index, IndexWriter, Order, Result, Searcher, TantivyDocument, Term};

const TEXTS: [&str; 6] = ["time", "level", "host", "trace", "message", "path"];
const NUMBERS: [&str; 3] = ["user", "status", "duration_ms"];
const FIRST_MS: u64 = 1_700_000_000_000;

fn cpu_seconds() -> f64 {
    extern "C" {
        fn clock() -> std::ffi::c_long;
    }
    unsafe { clock() as f64 / 1e6 }
}

fn index(directory: &str) -> Result<()> {
    let mut builder = Schema::builder();
    for name in TEXTS {
        builder.add_text_field(name, if name == "level" { TEXT | FAST } else { TEXT });
    }
    for name in NUMBERS {
        builder.add_u64_field(name, INDEXED | FAST);
    }
    let timestamp = builder.add_u64_field("timestamp", FAST);
    let schema = builder.build();
    let mut writer: IndexWriter = Index::create_in_dir(directory, schema.clone())?.writer_with_num_threads(1, 128 << 20)?;
    for (n, line) in std::io::stdin().lines().enumerate() {
        let mut document = TantivyDocument::new();
        for pair in line?.trim_matches(['{', '}']).split(',') {
            let (name, value) = pair.split_once(':').unwrap();
            let field = schema.get_field(name.trim_matches('"'))?;
            match value.parse() {
                Ok(number) => document.add_u64(field, number),
                Err(_) => document.add_text(field, value.trim_matches('"')),
            }
        }
        document.add_u64(timestamp, FIRST_MS + n as u64);
        writer.add_document(document)?;
    }
    writer.commit()?;
    writer.wait_merging_threads()
}

fn query_of(schema: &Schema, kind: &str, field: &str, words: &[&str]) -> Box<dyn Query> {
    if field == "*" {
        return Box::new(BooleanQuery::union(TEXTS.map(|name| query_of(schema, kind, name, words)).into()));
    }
    let field = schema.get_field(field).unwrap();
    let terms = words.iter().map(|word| Term::from_field_text(field, word));
    let term_query = |term| Box::new(TermQuery::new(term, IndexRecordOption::WithFreqs)) as Box<dyn Query>;
    match kind {
        "range" => Box::new(RangeQuery::new(Bound::Included(Term::from_field_u64(field, words[0].parse().unwrap())), Bound::Unbounded)),
        "phrase" => Box::new(PhraseQuery::new(terms.collect())),
        "both" => Box::new(BooleanQuery::intersection(terms.map(term_query).collect())),
        _ => term_query(Term::from_field_text(field, words[0])),
    }
}

fn buckets(searcher: &Searcher, request: Value) -> Result<Vec<Value>> {
    let collector = AggregationCollector::from_aggs(serde_json::from_value(json!({ "a": request }))?, Default::default());
    let mut answer = serde_json::to_value(searcher.search(&AllQuery, &collector)?)?;
    Ok(std::mem::take(answer["a"]["buckets"].as_array_mut().unwrap()))
}

fn answer(searcher: &Searcher, kind: &str, field: &str, words: &[&str]) -> Result<u64> {
    let query = || query_of(searcher.schema(), kind, field, words);
    let ten_by = |name| TopDocs::with_limit(10).order_by_u64_field(name, Order::Desc);
    Ok(match kind {
        "newest" => searcher.search(&query(), &ten_by("timestamp"))?.iter().map(|hit| hit.0).sum(),
        "top" => searcher.search(&AllQuery, &ten_by(field))?.iter().map(|hit| hit.0).sum(),
        "best" => searcher.search(&query(), &TopDocs::with_limit(10))?.len() as u64,
        "histogram" => {
            let all = buckets(searcher, json!({"histogram": {"field": field, "interval": words[0].parse::<u64>().unwrap()}}))?;
            all.iter().map(|bucket| bucket["doc_count"].as_u64().unwrap().pow(2)).sum()
        }
        "mean" => {
            let all = buckets(searcher, json!({"terms": {"field": field}, "aggs": {"m": {"avg": {"field": words[0]}}}}))?;
            all.iter().map(|bucket| (bucket["m"]["value"].as_f64().unwrap() * 1e6) as u64).sum()
        }
        _ => searcher.search(&query(), &Count)? as u64,
    })
}

fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().collect();
    if args[1] == "index" {
        index(&args[2])?;
        println!("{}", cpu_seconds());
        return Ok(());
    }
    let searcher = Index::open_in_dir(&args[2])?.reader()?.searcher();
    for line in std::io::stdin().lines() {
        let line = line?;
        let words: Vec<&str> = line.split(' ').collect();
        let seconds: f64 = words[0].parse().unwrap();
        let (begun, mut times, mut result) = (cpu_seconds(), 0.0, 0);
        while times == 0.0 || cpu_seconds() - begun < seconds {
            result = answer(&searcher, words[1], words[2], &words[3..])?;
            times += 1.0;
        }
        println!("{} {}", (cpu_seconds() - begun) / times, result);
    }
    Ok(())
}
