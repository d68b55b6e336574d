import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.lucene.analysis.Analyzer;
import org.apache.lucene.analysis.LowerCaseFilter;
import org.apache.lucene.analysis.Tokenizer;
import org.apache.lucene.analysis.util.CharTokenizer;
import org.apache.lucene.document.Field;
import org.apache.lucene.document.LongField;
import org.apache.lucene.document.SortedDocValuesField;
import org.apache.lucene.document.TextField;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.IndexWriterConfig;
import org.apache.lucene.index.SerialMergeScheduler;
import org.apache.lucene.index.Term;
import org.apache.lucene.search.BooleanClause.Occur;
import org.apache.lucene.search.BooleanQuery;
import org.apache.lucene.search.FieldDoc;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.MatchAllDocsQuery;
import org.apache.lucene.search.PhraseQuery;
import org.apache.lucene.search.Query;
import org.apache.lucene.search.Sort;
import org.apache.lucene.search.SortedNumericSelector;
import org.apache.lucene.search.TermQuery;
import org.apache.lucene.store.FSDirectory;
import org.apache.lucene.util.BytesRef;

/**
 * Lucene's side of tests/bench/search.
 *
 * <pre>
 * index DIRECTORY    indexes the lines of bench_logs, and prints the seconds of processor time
 * search DIRECTORY   reads lines "SECONDS KIND FIELD WORD…". It repeats each query for so long, and prints the seconds of
 *                    processor time for one, and a checksum of the answer. search_queries.py defines kinds and checksums.
 * </pre>
 */
public class Lucene {
    static final List<String> TEXTS = List.of("time", "level", "host", "trace", "message", "path");
    static final List<String> NUMBERS = List.of("user", "status", "duration_ms", "timestamp");
    static final long FIRST_MS = 1_700_000_000_000L;
    static final BufferedReader IN = new BufferedReader(new InputStreamReader(System.in));

    static double cpuSeconds() {
        return ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() / 1e9;
    }

    static void fill(Map<String, Field> fields, String line) {
        for (String pair : line.substring(1, line.length() - 1).split(",")) {
            int colon = pair.indexOf(':');
            Field field = fields.get(pair.substring(1, colon - 1));
            if (field instanceof LongField)
                field.setLongValue(Long.parseLong(pair.substring(colon + 1)));
            else
                field.setStringValue(pair.substring(colon + 2, pair.length() - 1));
        }
        fields.get("column").setBytesValue(new BytesRef(fields.get("level").stringValue()));
    }

    static void index(Path directory) throws IOException {
        Analyzer words = new Analyzer() {
            @Override
            protected TokenStreamComponents createComponents(String field) {
                Tokenizer tokens = CharTokenizer.fromTokenCharPredicate(Character::isLetterOrDigit);
                return new TokenStreamComponents(tokens, new LowerCaseFilter(tokens));
            }
        };
        Map<String, Field> fields = new LinkedHashMap<>();
        TEXTS.forEach(name -> fields.put(name, new TextField(name, "", Field.Store.NO)));
        NUMBERS.forEach(name -> fields.put(name, new LongField(name, 0, Field.Store.NO)));
        fields.put("column", new SortedDocValuesField("level", new BytesRef()));
        IndexWriterConfig config = new IndexWriterConfig(words).setOpenMode(IndexWriterConfig.OpenMode.CREATE)
            .setRAMBufferSizeMB(128).setMergeScheduler(new SerialMergeScheduler());
        try (IndexWriter writer = new IndexWriter(FSDirectory.open(directory), config)) {
            long timestamp = FIRST_MS;
            for (String line; (line = IN.readLine()) != null;) {
                fill(fields, line);
                fields.get("timestamp").setLongValue(timestamp++);
                writer.addDocument(fields.values());
            }
        }
    }

    static Query queryOf(String kind, String field, String[] words) {
        if (kind.equals("range")) return LongField.newRangeQuery(field, Long.parseLong(words[0]), Long.MAX_VALUE);
        if (kind.equals("phrase")) return new PhraseQuery(field, words);
        BooleanQuery.Builder all = new BooleanQuery.Builder();
        for (String name : field.equals("*") ? TEXTS : List.of(field))
            for (String word : words) all.add(new TermQuery(new Term(name, word)), kind.equals("both") ? Occur.MUST : Occur.SHOULD);
        return all.build();
    }

    static long tenBy(IndexSearcher searcher, Query query, String field) throws IOException {
        Sort sort = new Sort(LongField.newSortField(field, true, SortedNumericSelector.Type.MIN));
        return Arrays.stream(searcher.search(query, 10, sort).scoreDocs).mapToLong(hit -> (Long) ((FieldDoc) hit).fields[0]).sum();
    }

    static long answer(IndexSearcher searcher, String kind, String field, String[] words) throws IOException {
        return switch (kind) {
            case "newest" -> tenBy(searcher, queryOf(kind, field, words), "timestamp");
            case "top" -> tenBy(searcher, new MatchAllDocsQuery(), field);
            case "best" -> searcher.search(queryOf(kind, field, words), 10).scoreDocs.length;
            default -> searcher.count(queryOf(kind, field, words));
        };
    }

    static void search(Path directory) throws IOException {
        IndexSearcher searcher = new IndexSearcher(DirectoryReader.open(FSDirectory.open(directory)));
        searcher.setQueryCache(null);
        for (String line; (line = IN.readLine()) != null;) {
            String[] words = line.split(" ");
            double seconds = Double.parseDouble(words[0]), begun = cpuSeconds();
            long times = 0, result = 0;
            for (; times == 0 || cpuSeconds() - begun < seconds; times++)
                result = answer(searcher, words[1], words[2], Arrays.copyOfRange(words, 3, words.length));
            System.out.println((cpuSeconds() - begun) / times + " " + result);
        }
    }

    public static void main(String[] args) throws IOException {
        if (args[0].equals("search")) {
            search(Path.of(args[1]));
            return;
        }
        double before = cpuSeconds();
        index(Path.of(args[1]));
        System.out.println(cpuSeconds() - before);
    }
}
