package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/notice"
)

// plan says what would make the sink wait after a deploy, or returns nil. It writes nothing.
func (m *member) plan(ctx context.Context) *notice.Notice {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	check := m.prepareStatements
	if m.upsert != nil {
		check = m.checkColumns
	}
	err := check(ctx)
	if err == nil {
		return nil
	}
	n := &notice.Notice{Kind: notice.Sink, Subject: "sink " + m.name, Problem: err.Error(),
		Remedy: "check the database and the table before the deploy"}
	if p, ok := errors.AsType[problem](err); ok {
		n.Remedy = p.remedy
	}
	return n
}

// prepareStatements lets the database resolve the names in the user's own statements.
//
// That finds nothing if the driver defers it until the first use.
func (m *member) prepareStatements(ctx context.Context) error {
	for _, query := range m.queries {
		if query == "" {
			continue
		}
		statement, err := m.db.PrepareContext(ctx, query)
		if err != nil {
			return fmt.Errorf("its statement cannot be prepared: %w", err)
		}
		statement.Close()
	}
	return nil
}

// checkColumns compares only names, which needs SELECT on the table. It passes a wrong type, a
// missing unique key, and a further NOT NULL column.
func (m *member) checkColumns(ctx context.Context) error {
	present, err := m.tableColumns(ctx)
	if err != nil {
		return fmt.Errorf("the columns of table %s cannot be read: %w", m.upsert.table, err)
	}
	missing := slices.DeleteFunc(namesOf(m.upsert.columns), func(name string) bool {
		if m.dialect() == postgres { // only there, quoted names are case-sensitive
			return slices.Contains(present, name)
		}
		return hasName(present, name)
	})
	if len(missing) == 0 {
		return nil
	}
	return problem{fmt.Errorf("table %s lacks the columns %q, so the sink would wait", m.upsert.table, missing),
		"add them before the deploy, nullable or with a default (docs/sql-sink.md#before-a-deploy)"}
}

func (m *member) tableColumns(ctx context.Context) ([]string, error) {
	if err := m.findDialect(ctx); err != nil {
		return nil, err
	}
	rows, err := m.db.QueryContext(ctx, "SELECT * FROM "+m.upsert.quotedTable(m.dialect())+" WHERE 1 = 0")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	return rows.Columns()
}
