package chronik

import binding "chronik/internal/binding"

// Rows is the answer to an SQL statement.
type Rows struct {
	Columns   []string
	Rows      [][]any // nil, int64, float64, string or []byte
	Truncated bool    // further rows were left out, because an answer ends at 15 MiB
	Warnings  []string
}

// SQL runs one statement of chronik-sql(7), for up to 30 s. Each parameter is the value of a ?: an int, or a type of Rows.
func (n *Node) SQL(statement string, params ...any) (Rows, error) {
	rows, err := n.node.SQL(background, statement, params...)
	return Rows(rows), convert(err)
}

// SQLParts gives the rows of a SELECT to take in parts, without a limit, until take returns false.
// The last part has the warnings, and only it is not Truncated.
func (n *Node) SQLParts(take func(Rows) bool, statement string, params ...any) (failure error) {
	n.node.SQLParts(background, statement, params...)(func(part binding.Rows, err error) bool {
		failure = convert(err)
		return err == nil && take(Rows(part))
	})
	return failure
}
