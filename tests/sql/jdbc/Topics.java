import java.math.BigDecimal;
import java.sql.*;
import java.time.*;
import java.util.*;

/** Queries the topics of ../port.py through JDBC. It takes a URL, and prints the columns of orders. Run it with -ea. */
public class Topics {
    static List<String> column(ResultSet rows, String name) throws SQLException {
        List<String> values = new ArrayList<>();
        while (rows.next()) values.add(rows.getString(name));
        return values;
    }

    /** From the fifth execution on, the driver uses a named statement and binary results. */
    static void parameters(Connection c) throws SQLException {
        PreparedStatement s = c.prepareStatement("SELECT id, at, total, paid, geo, at::date, ?::float, now() - now() FROM orders "
            + "WHERE id = ? AND at > ? AND at < ? AND total = ? AND paid = ? AND _key = ? AND id = ANY(?) AND note IS NOT DISTINCT FROM ?");
        for (int i = 0; i < 8; i++) {
            s.setDouble(1, 0.1);
            s.setInt(2, 2);
            s.setTimestamp(3, Timestamp.from(Instant.parse("2026-01-02T10:30:00Z")));
            s.setObject(4, OffsetDateTime.parse("2026-01-02T11:30:01+01:00"));
            s.setBigDecimal(5, new BigDecimal("7.00"));
            s.setBoolean(6, false);
            s.setString(7, "k2");
            s.setObject(8, new long[] {2, 5});
            s.setNull(9, Types.VARCHAR);
            ResultSet r = s.executeQuery();
            assert r.next() && r.getLong(1) == 2 && r.getTimestamp(2).toInstant().equals(Instant.parse("2026-01-02T10:30:00.25Z"));
            assert r.getBigDecimal(3).equals(new BigDecimal(7)) && r.getObject(4).equals(false) && r.getString(5).contains("Bonn");
            assert r.getObject(6, LocalDate.class).equals(LocalDate.of(2026, 1, 2)) && r.getDouble(7) == 0.1;
            ResultSetMetaData about = r.getMetaData();
            assert about.getColumnTypeName(8).equals("interval") && about.getColumnType(8) == Types.OTHER && r.getObject(8) != null && !r.next();
        }
    }

    static void fetches(Connection c) throws SQLException {
        c.setAutoCommit(false);
        c.setReadOnly(true);
        Statement s = c.createStatement();
        s.setFetchSize(700);
        assert column(s.executeQuery("SELECT * FROM \"page-views\""), "n").size() == 3000;
        c.commit();
        s.setQueryTimeout(1);
        try {
            s.executeQuery("WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) SELECT count(*) FROM c");
            assert false;
        } catch (SQLException e) {
            assert e.getSQLState().equals("57014") : e;
        }
        c.rollback();
        s = c.createStatement();
        s.executeQuery("SELECT percentile(total, 0.5) FROM orders");
        assert s.getWarnings().getMessage().contains("0 to 100");
    }

    static void metadata(Connection c) throws SQLException {
        DatabaseMetaData m = c.getMetaData();
        assert c.isValid(60) && c.getSchema().equals("public") && c.getTransactionIsolation() == Connection.TRANSACTION_READ_COMMITTED;
        assert column(m.getCatalogs(), "TABLE_CAT").equals(List.of("chronik")) && column(m.getSchemas(), "TABLE_SCHEM").contains("public");
        assert column(m.getTables(null, "public", "%", new String[] {"TABLE", "VIEW"}), "TABLE_NAME").equals(List.of("orders", "page-views"));
        assert column(m.getColumns(null, null, "%", "%"), "COLUMN_NAME").contains("pad") && m.getSQLKeywords().contains("qualify");
        assert !m.getPrimaryKeys(null, "public", "orders").next() && !m.getImportedKeys(null, "public", "orders").next();
        assert !m.getIndexInfo(null, "public", "orders", false, true).next() && m.getMaxTableNameLength() == 255;
        for (ResultSet r = m.getColumns(null, "public", "orders", "%"); r.next();)
            System.out.println(r.getString("COLUMN_NAME") + " " + r.getString("TYPE_NAME"));
    }

    public static void main(String[] arguments) throws SQLException {
        try (Connection c = DriverManager.getConnection(arguments[0])) {
            parameters(c);
            metadata(c);
            fetches(c);
        }
    }
}
