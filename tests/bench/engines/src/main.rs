//! Tantivy's side of tests/bench/search. Lucene.java says what is read and printed.
use std::time::Instant;
use tantivy::collector::{Count, TopDocs};
use tantivy::query::QueryParser;
use tantivy::schema::{IndexRecordOption, Schema, TextFieldIndexing, TextOptions, FAST};
use tantivy::{doc, Index, IndexWriter, Order};

fn cpu_seconds() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let ticks = stat.rsplit(") ").next().unwrap().split(' ').skip(11).take(2);
    ticks.map(|t| t.parse::<f64>().unwrap()).sum::<f64>() / 100.0
}

fn main() -> tantivy::Result<()> {
    let args: Vec<String> = std::env::args().collect();
    let mut schema = Schema::builder();
    let indexing = TextFieldIndexing::default().set_index_option(IndexRecordOption::WithFreqs);
    let text = schema.add_text_field("text", TextOptions::default().set_indexing_options(indexing));
    let time = schema.add_u64_field("time", FAST);
    if args[1] == "index" {
        let lines = std::fs::read_to_string(&args[3])?;
        let before = cpu_seconds();
        let mut writer: IndexWriter = Index::create_in_dir(&args[2], schema.build())?.writer_with_num_threads(1, 128 << 20)?;
        for (n, line) in lines.lines().enumerate() {
            writer.add_document(doc!(text => line, time => n as u64))?;
        }
        writer.commit()?;
        writer.wait_merging_threads()?;
        println!("{}", cpu_seconds() - before);
        return Ok(());
    }
    let index = Index::open_in_dir(&args[2])?;
    let searcher = index.reader()?.searcher();
    let parser = QueryParser::for_index(&index, vec![text]);
    for line in std::io::stdin().lines() {
        let line = line?;
        let (kind, words) = line.split_once(' ').unwrap();
        let begun = Instant::now();
        let query = parser.parse_query(words)?;
        let found = match kind {
            "count" => searcher.search(&query, &Count)?,
            "newest" => searcher.search(&query, &TopDocs::with_limit(10).order_by_u64_field("time", Order::Desc))?.len(),
            _ => searcher.search(&query, &TopDocs::with_limit(10))?.len(),
        };
        println!("{} {}", begun.elapsed().as_secs_f64(), found);
    }
    Ok(())
}
