package tenantimport

import (
	"context"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
	"github.com/nexixai/agentos/tenancy"
)

// exclusion is why something that is selected isn't imported. It continues the sentence "skipped X: ".
type exclusion string

const (
	ofRun exclusion = "the memory of a run is never imported"
	// A value that is put through the API isn't listed as its customer's, so it would survive an erasure.
	ofCustomer exclusion = "the memory of a customer is never imported"
	inDoubt    exclusion = "it may be a customer's memory, and this export can't tell: an earlier release wrote it, and its " +
		"audit log is incomplete; export again from an upgraded cluster or a drill"
	notNamed exclusion = "the private memory of a user or a partner may have been erased since the export; " +
		"to import it, name it with --only memory/NAMESPACE"
	pausedWebhook exclusion = "a paused webhook would become active; to import it, name it with --only webhook/WEBHOOK"
)

// auditLog is what an import learns from the export's audit log.
type auditLog struct {
	// complete says that the log has every record since the tenant was created.
	complete bool
	// exportedAt is the time of the last record. An export adds one itself.
	exportedAt time.Time
}

// excludeNamespaces decides which of the selected namespaces aren't imported.
func (s *source) excludeNamespaces(ctx context.Context) error {
	mayHaveCustomers := false
	for name := range s.namespaces {
		mayHaveCustomers = mayHaveCustomers || tool.IsBuyerNamespace(name)
	}

	listed, err := s.readCustomerList(ctx)
	if err != nil {
		return err
	}
	if mayHaveCustomers || s.chosen.all {
		if err := s.readAuditLog(ctx); err != nil {
			return err
		}
	}
	if mayHaveCustomers && !s.audit.complete {
		if err := s.excludeCustomersOfRuns(ctx); err != nil {
			return err
		}
	}
	canTell := listed || s.audit.complete

	for name, ns := range s.namespaces {
		switch {
		case ns.excluded != "":
		case strings.HasPrefix(name, tool.RunNamespace("")):
			ns.excluded = ofRun
		case tool.IsBuyerNamespace(name) && !canTell:
			ns.excluded = inDoubt
		case tool.IsPrivateNamespace(name) && !ns.named && !s.chosen.all:
			ns.excluded = notNamed
		}
	}
	return nil
}

// excludeCustomer excludes a namespace to which a customer has written, unless others share it.
func (s *source) excludeCustomer(name string) {
	if ns := s.namespaces[name]; ns != nil && tool.IsBuyerNamespace(name) {
		ns.excluded = ofCustomer
	}
}

// readCustomerList excludes the namespaces that the export lists as customers', and reports whether it
// has that list.
func (s *source) readCustomerList(ctx context.Context) (listed bool, err error) {
	err = s.dir.Each(ctx, memory.ExportedBuyers, func(r exportdir.Record) error {
		var line memory.BuyerNamespaces
		if err := r.Decode(&line); err != nil {
			return err
		}

		listed = listed || line.Namespaces != nil
		for _, name := range line.Namespaces {
			s.excludeCustomer(name)
		}
		return nil
	})
	return listed, err
}

// excludeCustomersOfRuns excludes the namespaces that customers' runs can have used. An erasure finds
// them in the same way, if neither the list nor the audit log has them.
func (s *source) excludeCustomersOfRuns(ctx context.Context) error {
	return s.dir.Each(ctx, "run", func(r exportdir.Record) error {
		var run struct {
			PrincipalID string `json:"principal_id"`
			Context     struct {
				UserID string `json:"user_id"`
			} `json:"context"`
		}
		if err := r.Decode(&run); err != nil {
			return err
		}

		_, domain, _ := strings.Cut(run.PrincipalID, "@")
		if customerID, local := strings.CutSuffix(domain, tenancy.LocalDomainSuffix); local {
			user := tool.User{ID: run.Context.UserID, Origin: tenancy.LocalBuyer{TenantID: customerID}.Origin()}
			s.excludeCustomer(user.Namespace())
			s.excludeCustomer(user.PartnerNamespace())
		}
		return nil
	})
}

// readAuditLog sets s.audit, and excludes the namespaces of the customers in the log. The list lacks
// what earlier releases and the API have written.
func (s *source) readAuditLog(ctx context.Context) error {
	var last uint64
	gapless := true

	err := s.dir.Each(ctx, "audit_record", func(r exportdir.Record) error {
		var entry struct {
			Sequence  uint64    `json:"sequence"`
			Time      time.Time `json:"time"`
			Principal string    `json:"principal"`
		}
		if err := r.Decode(&entry); err != nil {
			return err
		}

		gapless = gapless && entry.Sequence == last+1
		last = entry.Sequence
		s.audit.exportedAt = entry.Time

		domain := entry.Principal[strings.LastIndex(entry.Principal, "@")+1:]
		if customerID, local := strings.CutSuffix(domain, tenancy.LocalDomainSuffix); local {
			s.excludeCustomer(memory.WrittenBy(r.JSON, domain))
			s.excludeCustomer(tool.User{Origin: tenancy.LocalBuyer{TenantID: customerID}.Origin()}.PartnerNamespace())
		}
		return nil
	})
	if err != nil {
		return err
	}

	return s.dir.Each(ctx, "audit_head", func(r exportdir.Record) error {
		var head tenancy.AuditHead
		err := r.Decode(&head)

		s.audit.complete = gapless && last > 0 && head.Sequence == last
		return err
	})
}
