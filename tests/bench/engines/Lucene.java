import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.lucene.analysis.Analyzer;
import org.apache.lucene.analysis.LowerCaseFilter;
import org.apache.lucene.analysis.Tokenizer;
import org.apache.lucene.analysis.util.CharTokenizer;
import org.apache.lucene.document.Field;
import org.apache.lucene.document.FieldType;
import org.apache.lucene.document.LongField;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexOptions;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.IndexWriterConfig;
import org.apache.lucene.index.SerialMergeScheduler;
import org.apache.lucene.index.Term;
import org.apache.lucene.search.BooleanClause.Occur;
import org.apache.lucene.search.BooleanQuery;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.Query;
import org.apache.lucene.search.Sort;
import org.apache.lucene.search.SortedNumericSelector;
import org.apache.lucene.search.TermQuery;
import org.apache.lucene.store.FSDirectory;

/**
 * Lucene's side of tests/bench/search.
 *
 * <pre>
 * index DIRECTORY FILE   indexes each line, and prints the seconds of processor time
 * search DIRECTORY       reads lines "count|newest|best WORD +WORD …", and prints for each the seconds and how many it found
 * </pre>
 */
public class Lucene {
    static void index(Path directory, List<String> lines) throws IOException {
        Analyzer words = new Analyzer() {
            @Override
            protected TokenStreamComponents createComponents(String field) {
                Tokenizer tokens = CharTokenizer.fromTokenCharPredicate(Character::isLetterOrDigit);
                return new TokenStreamComponents(tokens, new LowerCaseFilter(tokens));
            }
        };
        FieldType type = new FieldType();
        type.setIndexOptions(IndexOptions.DOCS_AND_FREQS);
        Field text = new Field("text", "", type);
        LongField time = new LongField("time", 0, Field.Store.NO);
        IndexWriterConfig config = new IndexWriterConfig(words).setOpenMode(IndexWriterConfig.OpenMode.CREATE)
            .setRAMBufferSizeMB(128).setMergeScheduler(new SerialMergeScheduler());
        try (IndexWriter writer = new IndexWriter(FSDirectory.open(directory), config)) {
            for (int n = 0; n < lines.size(); n++) {
                text.setStringValue(lines.get(n));
                time.setLongValue(n);
                writer.addDocument(List.of(text, time));
            }
        }
    }

    static void search(Path directory) throws IOException {
        IndexSearcher searcher = new IndexSearcher(DirectoryReader.open(FSDirectory.open(directory)));
        searcher.setQueryCache(null);
        Sort newest = new Sort(LongField.newSortField("time", true, SortedNumericSelector.Type.MIN));
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null;) {
            String[] words = line.split(" ");
            long begun = System.nanoTime();
            BooleanQuery.Builder all = new BooleanQuery.Builder();
            for (int i = 1; i < words.length; i++)
                all.add(new TermQuery(new Term("text", words[i].replace("+", ""))), words[i].startsWith("+") ? Occur.MUST : Occur.SHOULD);
            Query query = all.build();
            int found = switch (words[0]) {
                case "count" -> searcher.count(query);
                case "newest" -> searcher.search(query, 10, newest).scoreDocs.length;
                default -> searcher.search(query, 10).scoreDocs.length;
            };
            System.out.println((System.nanoTime() - begun) / 1e9 + " " + found);
        }
    }

    public static void main(String[] args) throws IOException {
        Path directory = Path.of(args[1]);
        if (args[0].equals("search")) {
            search(directory);
            return;
        }
        List<String> lines = Files.readAllLines(Path.of(args[2]));
        index(directory, lines.subList(0, lines.size() / 4)); // for the compiler
        var thread = java.lang.management.ManagementFactory.getThreadMXBean();
        long before = thread.getCurrentThreadCpuTime();
        index(directory, lines);
        System.out.println((thread.getCurrentThreadCpuTime() - before) / 1e9);
    }
}
