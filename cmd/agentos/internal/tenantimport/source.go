package tenantimport

import (
	"context"
	"errors"
	"fmt"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
)

// maxHeld bounds the definitions and budgets of an export, which are held in memory, in bytes.
const maxHeld = 256 << 20

// source is an export whose selected records have been checked.
type source struct {
	dir    exportdir.Dir
	chosen *selection
	tenant client.Tenant

	definitions []*apply.Definition
	budgets     []record
	// namespaces has the selected namespaces of memory, whose values stay in their file.
	namespaces map[string]*namespace
	audit      auditLog

	held int // bytes, see maxHeld
	seen map[selector]int
}

// readSource reads and checks what is selected of an export. It calls no node.
func readSource(ctx context.Context, a *cli.App, dir exportdir.Dir, chosen *selection) (*source, error) {
	s := &source{dir: dir, chosen: chosen, namespaces: make(map[string]*namespace), seen: make(map[selector]int)}
	if err := s.readTenant(ctx); err != nil {
		return nil, err
	}

	for _, kind := range importedKinds() {
		if !chosen.hasKind(kind) {
			continue
		}
		if !dir.Has(kind) {
			a.Say("warning: %s is missing, so no %s is imported", cli.Escape(dir.Path(kind)), kind)
		}

		if err := dir.Each(ctx, kind, s.read); err != nil {
			return nil, err
		}
	}

	if err := chosen.checkMatched(); err != nil {
		return nil, err
	}
	if chosen.all && len(s.seen)+len(s.namespaces) == 0 {
		return nil, cli.Fail(cli.ExitNotFound, errors.New("the export has nothing that can be imported"), "check --from")
	}

	if err := s.excludeNamespaces(ctx); err != nil {
		return nil, err
	}

	unreadable, err := dir.Count(ctx, "unreadable")
	if unreadable > 0 {
		a.Say("warning: the export lacks records that were unreadable (%d); see %s", unreadable, cli.Escape(dir.Path("unreadable")))
	}
	return s, err
}

func (s *source) readTenant(ctx context.Context) error {
	path := cli.Escape(s.dir.Path("tenant"))
	if !s.dir.Has("tenant") {
		return cli.Fail(cli.ExitNotFound, fmt.Errorf("%s not found", path),
			"--from must be a directory that agentos tenants export has written")
	}

	err := s.dir.Each(ctx, "tenant", func(r exportdir.Record) error {
		if s.tenant.ID != "" {
			return r.Errorf("an export must have only one tenant")
		}
		return r.Decode(&s.tenant)
	})
	if err != nil {
		return err
	}

	if s.tenant.ID == "" || s.tenant.CreatedAt.IsZero() {
		return cli.UsageError("%s must have a tenant with its tenant_id and created_at", path)
	}
	return nil
}

// read checks a record of a selected kind.
func (s *source) read(r exportdir.Record) error {
	if r.Member == kindMemory {
		return s.countValue(r)
	}

	s.held += len(r.JSON)
	if s.held > maxHeld {
		return r.Errorf("the definitions and budgets of an export must total at most %d MiB", maxHeld>>20)
	}

	var owner struct {
		TenantID string `json:"tenant_id"`
	}
	if err := r.Decode(&owner); err != nil {
		return err
	}
	if err := s.checkOwner(r, owner.TenantID); err != nil {
		return err
	}

	if r.Member == kindBudget {
		return s.readBudget(r)
	}
	return s.readDefinition(r)
}

// checkOwner refuses a record of another tenant, which comes from mixing the files of two exports.
func (s *source) checkOwner(r exportdir.Record, tenantID string) error {
	if tenantID != "" && tenantID != s.tenant.ID {
		return r.Errorf("tenant_id must be that of the export, %s", s.tenant.ID)
	}
	return nil
}

func (s *source) checkUnique(r exportdir.Record, recordID string) error {
	key := selector{r.Member, recordID}
	if line, twice := s.seen[key]; twice {
		return r.Errorf("the %s is also defined in line %d", r.Member, line)
	}

	s.seen[key] = r.Line
	return nil
}

func (s *source) readDefinition(r exportdir.Record) error {
	d, err := apply.NewDefinition(r.Member, r.File, r.Line, r.JSON)
	if err != nil {
		return r.Errorf("%v", err)
	}

	d.Selected, d.Named = s.chosen.match(d.Noun, d.ID)
	s.definitions = append(s.definitions, d)
	return s.checkUnique(r, d.ID)
}
