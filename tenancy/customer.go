package tenancy

import (
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// customerPrincipal is the principal of a customer's first key.
const customerPrincipal = "svc_customer"

// CustomerKey is a customer's first key as a command carries it, without the secret.
type CustomerKey struct {
	ID   string `json:"key_id"`
	Hash string `json:"hash"`
	// PolicyContext is the issuer's, which no key that it issues may widen.
	PolicyContext PolicyContext `json:"policy_context"`
}

// NewCustomerKey returns a key for AddCustomer, and its secret.
func NewCustomerKey(issuer *Auth) (key *CustomerKey, secret string) {
	secret, hash := NewSecret()
	return &CustomerKey{ID: id.New(id.Key), Hash: hash, PolicyContext: issuer.PolicyContext}, secret
}

// AddCustomer creates a tenant without models and tools, and its first key. It must be part of a command.
func AddCustomer(tx storage.Tx, by By, tenantID string, seller *Tenant, first *CustomerKey) error {
	t := Tenant{
		ID: tenantID, Name: tenantID, PlanTier: "standard", DefaultPolicyID: DefaultPolicy,
		Entitlements: Entitlements{ModelTiersAllowed: []string{}, ModelBackendsAllowed: []string{}, ToolIDsAllowed: []string{}},
		Quotas:       customerQuotas(&seller.Quotas), RunRetentionMS: seller.RunRetentionMS,
		Metadata: TenantMetadata{Tags: []string{"customer"}},
	}
	create := KeyCreate{PrincipalID: customerPrincipal, Roles: []Role{RoleTenantCustomer}, PolicyContext: first.PolicyContext}
	key, err := create.key(tenantID, first.ID)
	if err == nil {
		_, err = addTenant(tx, by, t)
	}
	if err == nil {
		_, err = addKey(tx, by, key, first.Hash)
	}
	return err
}

// customerQuotas returns a new customer's quotas. Its runs and files also count against the seller's,
// so it gets at most half of those, and can't shut the other customers out.
func customerQuotas(seller *Quotas) Quotas {
	return Quotas{
		Runs: RunQuotas{
			MaxConcurrentRuns: halfOf(seller.Runs.MaxConcurrentRuns, 50),
			RunCreateQPS:      halfOf(seller.Runs.RunCreateQPS, 25),
			RunCreateBurst:    halfOf(seller.Runs.RunCreateBurst, 50),
			MaxWaitingRuns:    halfOf(seller.Runs.MaxWaitingRuns, 1000),
		},
		Storage: StorageQuotas{MaxMemoryBytes: new(int64(0)), MaxFileBytes: halfOf(seller.Storage.MaxFileBytes, 100*mib)},
	}
}

// halfOf returns half of a limit, between 1 and most. A nil limit is none.
func halfOf[N int64 | float64](limit *N, most N) *N {
	if limit == nil {
		return &most
	}
	return new(min(max(*limit/2, 1), most))
}
