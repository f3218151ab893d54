package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf16"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/secret"
)

// answerIn is how long the database may take for a transaction and, by default, each host to connect.
const answerIn = 15 * time.Second

// maxAnswer is the size of the longest message that is read from the database, which only ever answers in a few words. Something else may listen at
// its address.
const maxAnswer = 1 << 20

// row is a row to insert. nil stands for NULL.
type row struct {
	table  *table
	values []*string
	month  time.Time // of a table with partitions
}

// refusedRow is a row that the database has refused.
type refusedRow struct {
	row
	sqlstate string
}

// Server stands for the database in a simulation, which can't use the network.
type Server interface {
	// Insert stores a row. A nil value stands for NULL.
	Insert(table string, values []*string) error
	// Query returns the rows of a query with these arguments.
	Query(table string, args []any) ([][]string, error)
}

func text(s string) *string { return &s }

// optional returns nil for an empty text.
func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func at(t *time.Time) *string {
	if t == nil {
		return nil
	}
	return text(t.UTC().Format(time.RFC3339Nano))
}

func number(n int64) *string { return text(fmt.Sprint(n)) }

// database is a connection that is opened when it is needed, and again after each failure.
type database struct {
	urlFile   string
	clusterID string
	tables    []*table
	server    Server        // nil outside of simulations
	queryIn   time.Duration // how long a query may take

	// checkpoint is the least checkpoint that the next transaction must find. It is 0 outside of
	// Sink.Copy, whose calls don't overlap.
	checkpoint int64

	mu     sync.Mutex
	conn   *pgx.Conn
	months map[string]bool // the partitions that exist
}

func newDatabase(o *Options) *database {
	d := &database{urlFile: o.URLFile, clusterID: o.ClusterID, tables: tables, server: o.Server, queryIn: answerIn}
	d.useContent(o.Content != nil && o.ContentOn == nil)
	return d
}

// useContent says whether the table run_content is needed. The next connection creates it.
func (d *database) useContent(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if on == slices.Contains(d.tables, contentTable) {
		return
	}

	d.tables = tables
	if on {
		d.tables = append(slices.Clone(tables), contentTable)
		d.disconnect()
	}
}

func (d *database) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disconnect()
}

func (d *database) disconnect() {
	if d.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = d.conn.Close(ctx)
	}
	d.conn, d.months = nil, nil
}

// connect opens the connection unless there is one. It prepares no statements, because PgBouncer may give each transaction another connection.
func (d *database) connect(ctx context.Context) error {
	if d.conn != nil {
		return nil
	}
	url, err := secret.ReadKey(d.urlFile)
	if err != nil {
		return fmt.Errorf("failed to read the connection string: %w", err)
	}
	config, err := pgx.ParseConfig(url)
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("failed to read a file referenced by the connection string: %w", file)
	}
	if err != nil || isAssignment(url) { // the error may repeat the password
		return errors.New("postgres-url-file must contain a connection string such as postgres://USER:PASSWORD@HOST/DATABASE")
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	config.StatementCacheCapacity, config.DescriptionCacheCapacity = 0, 0
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, answerIn)
	config.MaxProtocolMessageBodyLen = maxAnswer
	config.RuntimeParams["client_encoding"] = "UTF8" // otherwise it is that of the database, which would take each text for something else
	if config.RuntimeParams["application_name"] == "" {
		config.RuntimeParams["application_name"] = "agentos"
	}

	if d.conn, err = dial(ctx, config); err != nil {
		return err
	}
	d.months = make(map[string]bool)
	return d.prepare(ctx)
}

// dial tries the hosts of a connection string in turn. A host that doesn't answer leaves time for the next.
func dial(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	hosts := time.Duration(1 + len(config.Fallbacks))
	ctx, cancel := context.WithTimeout(ctx, answerIn+hosts*config.ConnectTimeout) // answerIn is for DNS
	defer cancel()

	const what = "failed to connect to the database"
	conn, err := pgx.ConnectConfig(ctx, config)
	if err == nil {
		return conn, nil
	}

	// Parts of a password that isn't escaped are parsed as the host and the database, so neither is named.
	if _, refused := errors.AsType[*pgconn.PgError](err); !refused && timedOut(err) {
		return nil, fmt.Errorf("%s: timed out after %v", what, config.ConnectTimeout)
	}
	return nil, explain(what, err)
}

func timedOut(err error) bool { return pgconn.Timeout(err) || errors.Is(err, context.DeadlineExceeded) }

// prepare creates what is missing of the schema.
func (d *database) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerIn)
	defer cancel()

	err := d.createMissing(ctx, "to_regnamespace('agentos')", "CREATE SCHEMA agentos")
	for i := 0; i < len(d.tables) && err == nil; i++ {
		err = d.createMissing(ctx, d.tables[i].lookup(), d.tables[i].create())
	}
	if err != nil {
		d.disconnect()
		return explain("failed to create tables in schema agentos", err)
	}
	return nil
}

// createMissing creates an object unless lookup finds it. IF NOT EXISTS would need the right to create
// an object that exists, and still fails if another connection creates the object at the same time.
func (d *database) createMissing(ctx context.Context, lookup, create string) error {
	exists := func() (found bool, err error) {
		err = d.conn.QueryRow(ctx, "SELECT "+lookup+" IS NOT NULL").Scan(&found)
		return found, err
	}
	if found, err := exists(); found || err != nil {
		return err
	}

	_, err := d.conn.Exec(ctx, create)
	if found, _ := exists(); found {
		return nil
	}
	return err
}

// isAssignment reports whether a connection string is a line such as DATABASE_URL=postgres://…, which
// pgx takes for a parameter of a connection to the default socket.
func isAssignment(connection string) bool {
	name, value, _ := strings.Cut(connection, "=")
	scheme, _, isURL := strings.Cut(strings.TrimLeft(value, `"' `), "://")
	isPostgres := scheme == "postgres" || scheme == "postgresql"
	return isURL && isPostgres && !strings.Contains(name, "://")
}

// explain returns an error without what differs each time, such as ports of this machine, and without what the database quotes.
func explain(what string, err error) error {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		return fmt.Errorf("%s: %s (SQLSTATE %s)", what, refused.Message, refused.Code)
	}
	if timedOut(err) {
		return fmt.Errorf("%s: timed out after %v", what, answerIn)
	}
	if strings.Contains(err.Error(), "connection refused") {
		return fmt.Errorf("%s: connection refused", what)
	}
	if why := safehttp.CertificateTrouble(err); why != "" {
		return fmt.Errorf("%s%s; see sslmode and sslrootcert in the connection string", what, why)
	}
	return fmt.Errorf("%s: %s", what, cmp.Or(safehttp.Trouble(err), "connection lost"))
}

// withoutMessage reduces an error of the database to its SQLSTATE, because a trigger or a failed
// conversion can put a run's content into the message.
func withoutMessage(err error) error {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}

	const insufficientPrivilege = "42501"
	message := "see the database's log"
	if refused.Code == insufficientPrivilege {
		message = "permission denied; " + message
	}
	return &pgconn.PgError{Severity: refused.Severity, Code: refused.Code, Message: message}
}

// unfit reports whether an error is the fault of a row, which the database would refuse again: wrong data (class 22), a constraint (23), a limit (54), or
// a trigger (P0).
func unfit(err error) (sqlstate string, ok bool) {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || len(refused.Code) != 5 {
		return "", false
	}
	switch refused.Code[:2] {
	case "22", "23", "54", "P0":
		return refused.Code, true
	}
	return "", false
}

// write inserts rows in their order, and returns the rows that the database refuses. They are in one transaction, unless some are refused: these are found by
// writing half as many at a time.
func (d *database) write(ctx context.Context, rows []row) (refused []refusedRow, err error) {
	if len(rows) == 0 {
		return nil, nil
	}
	err = d.insert(ctx, rows)
	sqlstate, wrong := unfit(err)
	if !wrong {
		return nil, err
	}
	d.mu.Lock()
	d.months = make(map[string]bool) // somebody may have dropped a partition
	d.mu.Unlock()
	if len(rows) == 1 {
		return d.putAside(ctx, &rows[0], sqlstate)
	}
	for _, half := range [][]row{rows[:len(rows)/2], rows[len(rows)/2:]} {
		more, err := d.write(ctx, half)
		if err != nil {
			return refused, err
		}
		refused = append(refused, more...)
	}
	return refused, nil
}

// putAside notes a row that can't be written, after another try with a partition of its own.
func (d *database) putAside(ctx context.Context, r *row, sqlstate string) (refused []refusedRow, err error) {
	if err = d.insert(ctx, []row{*r}); err == nil {
		return nil, nil
	}
	if _, wrong := unfit(err); !wrong {
		return nil, err
	}
	keys := make([]string, 0, r.table.keys)
	for _, v := range r.values[1:r.table.keys] {
		keys = append(keys, *v)
	}
	now := time.Now()
	note := row{table: refusedTable, values: []*string{&d.clusterID, &r.table.name, text(strings.Join(keys, "/")), &sqlstate, at(&now)}}
	return []refusedRow{{*r, sqlstate}}, d.insert(ctx, []row{note})
}

// insert inserts rows in one transaction.
func (d *database) insert(ctx context.Context, rows []row) error {
	if d.server != nil {
		for _, r := range rows {
			if err := d.server.Insert(r.table.name, r.values); err != nil {
				return err
			}
		}
		return d.advanceSimulated()
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.connect(ctx); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, answerIn)
	defer cancel()
	var reached int64
	err := pgx.BeginFunc(ctx, d.conn, func(tx pgx.Tx) (err error) {
		for len(rows) > 0 {
			n := 1
			for n < len(rows) && rows[n].table == rows[0].table {
				n++
			}
			if err := d.insertInto(ctx, tx, rows[0].table, rows[:n]); err != nil {
				return err
			}
			rows = rows[n:]
		}
		reached, err = d.advance(ctx, tx)
		return err
	})
	if err == nil {
		d.checkpoint = reached
		return nil
	}

	err = withoutMessage(err)
	if _, wrong := unfit(err); wrong {
		return err
	}
	d.disconnect()
	if errors.Is(err, errLostRuns) {
		return err
	}
	return explain("failed to write to the database", err)
}

func (d *database) insertInto(ctx context.Context, tx pgx.Tx, t *table, rows []row) error {
	for i := range rows {
		if !t.monthly {
			break
		}
		name, create := t.partition(rows[i].month)
		if d.months[name] {
			continue
		}
		if _, err := tx.Exec(ctx, create); err != nil {
			return err
		}
		d.months[name] = true
	}
	columns := make([]any, len(t.columns))
	for c := range columns {
		list := make([]*string, len(rows))
		for i := range rows {
			if v := rows[i].values[c]; v != nil && strings.HasSuffix(t.columns[c], " json") {
				list[i] = text(readableJSON(storable(*v)))
			} else if v != nil {
				list[i] = text(storable(*v))
			}
		}
		columns[c] = list
	}
	_, err := tx.Exec(ctx, t.insert(), columns...)
	return err
}

// positions returns how far the sources have been copied, which is nothing if the audit table was dropped.
func (d *database) positions(ctx context.Context) (map[string]uint64, error) {
	sql := "SELECT source, position::text FROM agentos.positions WHERE cluster_id = $1 AND " + auditTable.lookup() + " IS NOT NULL"
	found, err := d.query(ctx, positionsTable, sql, d.clusterID)
	all := make(map[string]uint64, len(found))
	for i := 0; i < len(found) && err == nil; i++ {
		all[found[i][0]], err = strconv.ParseUint(found[i][1], 10, 64)
	}
	return all, err
}

// query returns the rows of a query of a table. All selected columns must be texts.
func (d *database) query(ctx context.Context, t *table, sql string, args ...any) ([][]string, error) {
	if d.server != nil {
		return d.server.Query(t.name, args)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.connect(ctx); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, d.queryIn)
	defer cancel()

	rows, _ := d.conn.Query(ctx, sql, args...) // CollectRows returns the error
	all, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (values []string, _ error) {
		for _, raw := range r.RawValues() {
			values = append(values, string(raw))
		}
		return values, nil
	})
	if err != nil {
		d.disconnect()
		return nil, explain("failed to read table agentos."+t.name, withoutMessage(err))
	}
	return all, nil
}

// storable returns a text without what PostgreSQL refuses: NUL and invalid UTF-8.
func storable(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}

// readableJSON replaces the escapes of NUL and of unpaired surrogates by U+FFFD. The type json
// stores them, but then every JSON operator fails for the row, and with it a query over the table.
func readableJSON(s string) string {
	var b strings.Builder
	copied := 0
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' {
			continue
		}
		r := escapedRune(s[i:])
		switch {
		case r != 0 && !utf16.IsSurrogate(r):
			i++ // the escaped character may be a backslash
		case utf16.DecodeRune(r, escapedRune(s[i+escapeLen:])) != '\uFFFD':
			i += 2*escapeLen - 1
		default:
			b.WriteString(s[copied:i] + `\ufffd`)
			copied = i + escapeLen
			i = copied - 1
		}
	}
	if copied == 0 {
		return s
	}
	return b.String() + s[copied:]
}

const escapeLen = len(`\u0000`)

// escapedRune returns the code unit of the \u escape at the start of s, or -1 if there is none.
func escapedRune(s string) rune {
	if len(s) < escapeLen || !strings.HasPrefix(s, `\u`) {
		return -1
	}
	unit, err := strconv.ParseUint(s[2:escapeLen], 16, 16)
	if err != nil {
		return -1
	}
	return rune(unit)
}
