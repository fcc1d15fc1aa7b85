package database

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file dumps the rows of a MariaDB or MySQL that has FLOAT columns. The server sends six digits of such a value,
// which can need nine, and its dump program has no option against that. Two sessions cannot share a snapshot, so
// the rows of all tables are read here, and the dump program adds only the definitions.

const (
	// storesRows leaves out sequences, and the engines whose rows are in other tables or on other servers.
	storesRows = "table_type = 'BASE TABLE' AND engine NOT IN ('MRG_MyISAM', 'FEDERATED', 'CONNECT', 'OQGRAPH', 'SPHINX', 'SPIDER')"
	// usersColumns selects the columns that an INSERT can set.
	usersColumns = "FROM information_schema.columns WHERE extra NOT REGEXP 'VIRTUAL|STORED|PERSISTENT' AND BINARY table_schema NOT IN " + systemSchemas

	beginSnapshot = `SET SESSION time_zone = '+00:00', sql_mode = '', wait_timeout = 604800, net_write_timeout = 604800
		/*M!100101 , max_statement_time = 0 */ /*!50708 , max_execution_time = 0 */;
		SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ; START TRANSACTION WITH CONSISTENT SNAPSHOT`
	// beforeRows has the settings under which the dump program's own rows are loaded.
	beforeRows = "SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = 'NO_AUTO_VALUE_ON_ZERO', foreign_key_checks = 0, unique_checks = 0;\n"

	// statementSize is the size from which an INSERT gets no further row.
	statementSize = 512 << 10
)

var binaryTypes = regexp.MustCompile(`binary|blob|^(geom|point|linestring|polygon|multi|vector)`)

// A column has its name in quotes.
type column struct{ name, dataType string }

// expression selects the column's value with all its digits.
func (c column) expression() string {
	switch c.dataType {
	case "float":
		return c.name + " * 1e0" // which makes it a DOUBLE
	case "bit":
		return "CAST(" + c.name + " AS UNSIGNED)"
	}
	return c.name
}

// A rowFormat turns the client's lines about one table into SQL.
type rowFormat struct {
	columns        []column
	isBinary       []bool
	unescape, text *strings.Replacer
}

func newRowFormat(columns []column) rowFormat {
	return rowFormat{
		columns:  columns,
		isBinary: lists.Map(columns, func(c column) bool { return binaryTypes.MatchString(c.dataType) }),
		unescape: strings.NewReplacer(`\\`, `\`, `\0`, "\x00", `\t`, "\t", `\n`, "\n"),
		text:     strings.NewReplacer("'", `\'`, "\r", `\r`, "\x1a", `\Z`), // the client's four escapes are also those of SQL
	}
}

// query selects first a digit for each column that says whether it is NULL, because the client prints that like the text "NULL".
func (f rowFormat) query(table string) string {
	nulls, values := "CONCAT(''", ""
	for _, c := range f.columns {
		nulls += ", ISNULL(" + c.name + ")"
		values += ", " + c.expression()
	}
	return "SELECT " + nulls + ")" + values + " FROM " + table
}

// appendRow takes a line of the response to query.
func (f rowFormat) appendRow(sql []byte, line string) ([]byte, error) {
	fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
	nulls, values := fields[0], fields[1:]
	if len(nulls) != len(f.columns) || len(values) != len(f.columns) {
		return nil, errors.New("the client has printed a row with other columns than its table has")
	}
	sql = append(sql, '(')
	for i, value := range values {
		if i > 0 {
			sql = append(sql, ',')
		}
		switch {
		case nulls[i] == '1':
			sql = append(sql, "NULL"...)
		case f.columns[i].dataType == "bit":
			sql = append(sql, value...)
		case f.isBinary[i] && value != "":
			sql = hex.AppendEncode(append(sql, "0x"...), []byte(f.unescape.Replace(value)))
		default:
			sql = append(sql, "'"+f.text.Replace(value)+"'"...)
		}
	}
	return append(sql, ')'), nil
}

// A table has its names in quotes.
type table struct{ database, name string }

func (t table) String() string { return t.database + "." + t.name }

// tableOf takes the two names in hex.
func tableOf(database, name string) table { return table{nameOf(database), nameOf(name)} }

func nameOf(inHex string) string {
	name, _ := hex.DecodeString(inHex) // the server refuses a wrong name
	return quote("`", string(name))
}

func hasFloats(ctx context.Context, s *Server) (bool, error) {
	count, err := queryMySQL(ctx, s, "SELECT COUNT(*) "+usersColumns+" AND data_type = 'float'")
	return count != "0", err
}

func listColumns(ctx context.Context, snapshot *session) (map[table][]column, error) {
	text, err := snapshot.ask(ctx, "SELECT HEX(table_schema), HEX(table_name), HEX(column_name), data_type "+usersColumns+" ORDER BY ordinal_position")
	if err != nil {
		return nil, err
	}
	columns := map[table][]column{}
	for line := range strings.Lines(text) {
		var database, name, columnName, dataType string
		if _, err := fmt.Sscan(line, &database, &name, &columnName, &dataType); err != nil {
			return nil, errors.New("cannot list the columns")
		}
		of := tableOf(database, name)
		columns[of] = append(columns[of], column{nameOf(columnName), dataType})
	}
	return columns, nil
}

// dumpWithFloats writes the accounts, the tables, their rows, and last the triggers and events, which must not act on the load.
func dumpWithFloats(ctx context.Context, s *Server, w io.Writer) error {
	snapshot := s.open(ctx, mysqlCommand(s, s.client, "--batch", "--quick", "--skip-column-names", "--unbuffered", "--skip-reconnect", "--binary-mode"))
	defer snapshot.close()
	if _, err := snapshot.ask(ctx, beginSnapshot); err != nil {
		return err
	}
	// The lists come BEFORE the definitions, so that these have each table and column that gets rows. If one is dropped meanwhile, its query fails.
	tables, err := s.listTables(ctx, storesRows)
	if err != nil {
		return err
	}
	columns, err := listColumns(ctx, snapshot)
	if err != nil {
		return err
	}
	databases, err := listDatabases(ctx, s)
	if err != nil {
		return err
	}
	if !s.NeedsInitScripts {
		if err := runDumper(ctx, s, w, []string{"mysql"}, "--flush-privileges"); err != nil {
			return err
		}
	}
	if err := runDumper(ctx, s, w, databases, "--no-data", "--skip-triggers", "--skip-events"); err != nil {
		return err
	}
	if _, err := io.WriteString(w, beforeRows); err != nil {
		return err
	}
	for _, t := range tables {
		if err := dumpRows(ctx, snapshot, w, t, newRowFormat(columns[t])); err != nil {
			return err
		}
	}
	snapshot.close()
	return runDumper(ctx, s, w, databases, "--no-data", "--no-create-db", "--no-create-info", "--skip-routines")
}

// dumpRows releases the table at its end, so that a change of its definition does not wait for the other tables.
func dumpRows(ctx context.Context, snapshot *session, w io.Writer, t table, format rowFormat) error {
	names := lists.Map(format.columns, func(c column) string { return c.name })
	insert := fmt.Sprintf("INSERT INTO %s (%s) VALUES ", t.name, strings.Join(names, ","))
	var rows []byte
	flush := func() error {
		if len(rows) == 0 {
			return nil
		}
		_, err := w.Write(slices.Concat([]byte(insert), bytes.TrimSuffix(rows, []byte(",")), []byte(";\n")))
		rows = rows[:0]
		return err
	}
	if _, err := fmt.Fprintf(w, "USE %s;\n", t.database); err != nil {
		return err
	}
	err := snapshot.each(ctx, "SAVEPOINT s; "+format.query(t.String())+"; ROLLBACK TO SAVEPOINT s", func(line string) (err error) {
		if len(rows)+len(line) > statementSize {
			if err := flush(); err != nil {
				return err
			}
		}
		rows, err = format.appendRow(rows, line)
		rows = append(rows, ',')
		return err
	})
	if err != nil {
		return err
	}
	return flush()
}
