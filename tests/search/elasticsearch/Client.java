import static org.elasticsearch.index.query.QueryBuilders.*;
import static org.elasticsearch.search.aggregations.AggregationBuilders.*;

import java.time.ZoneId;
import java.util.*;
import java.util.concurrent.Callable;
import org.apache.http.HttpHost;
import org.apache.lucene.search.TotalHits;
import org.elasticsearch.action.admin.cluster.health.ClusterHealthRequest;
import org.elasticsearch.action.admin.indices.delete.DeleteIndexRequest;
import org.elasticsearch.action.admin.indices.refresh.RefreshRequest;
import org.elasticsearch.action.bulk.BulkRequest;
import org.elasticsearch.action.delete.DeleteRequest;
import org.elasticsearch.action.fieldcaps.FieldCapabilitiesRequest;
import org.elasticsearch.action.get.GetRequest;
import org.elasticsearch.action.index.IndexRequest;
import org.elasticsearch.action.search.*;
import org.elasticsearch.action.support.WriteRequest.RefreshPolicy;
import org.elasticsearch.client.*;
import org.elasticsearch.client.core.CountRequest;
import org.elasticsearch.client.indices.*;
import org.elasticsearch.common.Strings;
import org.elasticsearch.index.query.*;
import org.elasticsearch.search.SearchHit;
import org.elasticsearch.search.aggregations.*;
import org.elasticsearch.search.aggregations.bucket.histogram.DateHistogramInterval;
import org.elasticsearch.search.builder.SearchSourceBuilder;
import org.elasticsearch.search.fetch.subphase.highlight.HighlightBuilder;
import org.elasticsearch.search.sort.*;

/** Client KEY URL...: makes the same calls at each server with Elasticsearch's high-level client, which also parses the answers.
 * Prints a line for each: the server's number, the call's name and its result as JSON, with tabs between them. */
public class Client {
    static RestHighLevelClient client;
    static RequestOptions options;
    static int server;

    public static void main(String[] args) throws Exception {
        options = RequestOptions.DEFAULT.toBuilder().addHeader("X-API-Key", args[0]).build();
        for (server = 0; server + 1 < args.length; server++) {
            var url = java.net.URI.create(args[server + 1]);
            var builder = RestClient.builder(new HttpHost(url.getHost(), url.getPort())).setRequestConfigCallback(c -> c.setSocketTimeout(120_000));
            try (var opened = new RestHighLevelClient(url.getPath().isEmpty() ? builder : builder.setPathPrefix(url.getPath()))) {
                client = opened;
                queries();
                aggregations();
                pages();
                documents();
            }
        }
    }

    static void call(String name, Callable<Object> call) {
        Object result;
        try {
            result = call.call();
        } catch (Exception e) {
            result = Map.of("failure", e + " " + e.getCause());
        }
        Object value = result;
        System.out.println(server + "\t" + name + "\t" + Strings.toString(value instanceof Aggregations all ? all : (b, p) -> b.field("result", value)));
    }

    static SearchSourceBuilder source() {
        return new SearchSourceBuilder().fetchSource("n", null);
    }

    static SearchResponse search(SearchSourceBuilder source) throws Exception {
        return client.search(new SearchRequest("typed").source(source), options);
    }

    static Object hits(SearchResponse response) {
        TotalHits total = response.getHits().getTotalHits();
        return List.of(String.valueOf(total), Arrays.stream(response.getHits().getHits()).map(
            h -> List.of(h.getType(), h.getSourceAsMap(), h.getHighlightFields().toString(), h.getFields().toString())).toList());
    }

    static void queries() {
        for (QueryBuilder q : List.of(
                 matchAllQuery(), matchQuery("title", "payment refund"), matchQuery("title", "payment refund").operator(Operator.AND),
                 matchPhraseQuery("title", "payment declined"), matchPhrasePrefixQuery("title", "payment dec"), multiMatchQuery("red ann", "tags", "user.name"),
                 termQuery("level.keyword", "INFO"), termQuery("ip", "10.0.0.0/24"), termsQuery("count", List.of(1, 2, 3)), prefixQuery("title", "pay"),
                 wildcardQuery("level.keyword", "*rror"), existsQuery("price"), rangeQuery("count").gte(10).lt(20), rangeQuery("at").gt(1711800000000L),
                 rangeQuery("at").from("2024-03-30").to("2024-03-31").format("yyyy-MM-dd").timeZone("Europe/Berlin"),
                 boolQuery().must(matchQuery("title", "order")).filter(termQuery("ok", true)).mustNot(termQuery("tags", "red")).should(existsQuery("ip")),
                 constantScoreQuery(termQuery("tags", "eu")), queryStringQuery("title:order AND count:>50"), simpleQueryStringQuery("order + retry").field("title")))
            call(Strings.toString(q), () -> hits(search(source().query(q).sort("n"))));
    }

    static void aggregations() {
        for (AggregationBuilder a : List.of(
                 terms("a").field("level.keyword").subAggregation(avg("b").field("count")), terms("a").field("count"), terms("a").field("price"),
                 terms("a").field("ok"), terms("a").field("tags.keyword").order(BucketOrder.aggregation("b", false)).subAggregation(sum("b").field("n")),
                 dateHistogram("a").field("at").calendarInterval(DateHistogramInterval.DAY).timeZone(ZoneId.of("Europe/Berlin")).format("yyyy-MM-dd"),
                 histogram("a").field("count").interval(50).subAggregation(PipelineAggregatorBuilders.derivative("b", "_count"))
                     .subAggregation(PipelineAggregatorBuilders.cumulativeSum("c", "_count")),
                 range("a").field("price").addUnboundedTo(10).addRange(10, 99.5), filter("a", termQuery("ok", true)),
                 filters("a", termQuery("ok", true), existsQuery("ip")), min("a").field("at"), max("a").field("price"), stats("a").field("count"),
                 extendedStats("a").field("count"), count("a").field("sizes"), cardinality("a").field("level.keyword"),
                 percentiles("a").field("user.age").percentiles(0, 100)))
            call(Strings.toString(a), () -> search(source().size(0).aggregation(a)).getAggregations());
    }

    static void pages() {
        call("sorted", () -> hits(search(source().sort(SortBuilders.fieldSort("price").order(SortOrder.DESC)).sort("n").from(5).size(3))));
        call("by score", () -> hits(search(source().query(termQuery("n", 7)).sort(SortBuilders.scoreSort()))));
        call("defaults", () -> hits(search(source().sort("n").explain(false).version(false).seqNoAndPrimaryTerm(false).trackScores(false).trackTotalHits(true))));
        call("counted in part", () -> hits(search(source().sort("n").trackTotalHitsUpTo(100))));
        call("not counted", () -> hits(search(source().sort("n").trackTotalHits(false))));
        call("highlight", () -> hits(search(source().query(matchQuery("level", "warn")).sort("n").highlighter(new HighlightBuilder().field("level")))));
        call("fields", () -> hits(search(source().sort("n").fetchField("level").docValueField("at", "yyyy-MM-dd"))));
        call("next page", () -> {
            SearchHit last = search(source().sort("n")).getHits().getAt(9);
            return hits(search(source().sort("n").searchAfter(last.getSortValues())));
        });
        call("count", () -> client.count(new CountRequest("typed").query(matchQuery("title", "payment")), options).getCount());
        call("msearch", () -> Arrays.stream(client.msearch(new MultiSearchRequest().add(new SearchRequest("typed").source(source().sort("n")))
            .add(new SearchRequest("typed").source(source().size(0).aggregation(max("a").field("n")))), options).getResponses()).map(
                r -> List.of(hits(r.getResponse()), r.getResponse().getAggregations() == null ? 0 : r.getResponse().getAggregations().asList().size())).toList());
        call("field_caps", () -> client.fieldCaps(new FieldCapabilitiesRequest().indices("typed").fields("count"), options).getField("count").keySet());
        call("mapping", () -> client.indices().getMapping(new GetMappingsRequest().indices("typed"), options).mappings().keySet());
    }

    static void documents() {
        call("ping", () -> client.ping(options));
        call("info", () -> client.info(options).getVersion().getNumber().substring(0, 4));
        call("health", () -> client.cluster().health(new ClusterHealthRequest(), options).isTimedOut());
        call("no index", () -> client.indices().exists(new GetIndexRequest("books"), options));
        call("create", () -> client.indices().create(new CreateIndexRequest("books"), options).isAcknowledged());
        call("an index", () -> client.indices().exists(new GetIndexRequest("books"), options));
        call("index", () -> client.index(new IndexRequest("books").id("1").source("title", "Dune").setRefreshPolicy(RefreshPolicy.IMMEDIATE), options).getResult());
        call("bulk", () -> client.bulk(new BulkRequest().add(new IndexRequest("books").id("2").source("title", "Emma")), options).hasFailures());
        call("refresh", () -> client.indices().refresh(new RefreshRequest("books"), options).getFailedShards());
        call("get", () -> client.get(new GetRequest("books", "1"), options).getSourceAsMap());
        call("exists", () -> client.exists(new GetRequest("books", "2"), options));
        call("delete", () -> client.delete(new DeleteRequest("books", "1"), options).getResult());
        call("gone", () -> client.get(new GetRequest("books", "1"), options).isExists());
        call("delete the index", () -> client.indices().delete(new DeleteIndexRequest("books"), options).isAcknowledged());
    }
}
