package schedule

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// policy returns the policy context of the run request, which is zero if it has none.
func (s *Schedule) policy() tenancy.PolicyContext {
	var req struct {
		Policy tenancy.PolicyContext `json:"policy_context"`
	}
	_ = json.Unmarshal(s.RunRequest, &req) // normalize has validated it
	return req.Policy
}

// showPolicy raises the class of the run request to that of key, and adds its region, so that a copy
// of the schedule has the same bounds whoever puts it.
func (s *Schedule) showPolicy(key tenancy.PolicyContext) {
	if key.DataClassification == "" && key.Region == "" {
		return
	}
	asked := s.policy()
	if rank(key) > rank(asked) {
		s.setPolicy("data_classification", key.DataClassification)
	}
	if asked.Region == "" && key.Region != "" {
		s.setPolicy("region", key.Region)
	}
}

// setPolicy sets one field of the run request's policy context.
func (s *Schedule) setPolicy(field, value string) {
	var req, policy map[string]json.RawMessage // other fields stay as they were sent
	if json.Unmarshal(s.RunRequest, &req) != nil || req == nil {
		return
	}
	if _ = json.Unmarshal(req["policy_context"], &policy); policy == nil {
		policy = make(map[string]json.RawMessage)
	}
	policy[field], _ = json.Marshal(value)
	req["policy_context"], _ = storage.Encode(policy) // what was decoded always encodes
	s.RunRequest, _ = storage.Encode(req)
}

func rank(p tenancy.PolicyContext) int {
	n, _ := tenancy.ClassRank(p.DataClassification)
	return n
}

// inheritPolicy returns the rights with which v is stored: auth, bound by the class and the region
// that earlier keys have given the schedule, unless v or auth names others.
func (s *Service) inheritPolicy(ctx context.Context, auth tenancy.Auth, v *Schedule) (*tenancy.Auth, error) {
	var kept tenancy.PolicyContext
	former, _, err := s.records.Get(ctx, storage.Read{Consistency: storage.Linearizable}, auth.TenantID, v.ID)
	if err == nil {
		kept = former.Auth.PolicyContext
	} else if !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	own, asked := &auth.PolicyContext, v.policy()
	// v may repeat what a get has shown of an earlier key, which this one couldn't ask for.
	if _, valid := tenancy.ClassRank(asked.DataClassification); valid && asked.DataClassification != "" && rank(asked) < rank(*own) {
		v.setPolicy("data_classification", own.DataClassification)
	}
	if asked.Region != "" && asked.Region == kept.Region && own.Region != "" {
		v.setPolicy("region", own.Region)
	}
	if rank(kept) > rank(*own) && (asked.DataClassification == "" || rank(asked) >= rank(kept)) {
		own.DataClassification = kept.DataClassification
	}
	if asked.Region == "" || asked.Region == kept.Region {
		own.Region = cmp.Or(own.Region, kept.Region)
	}
	return &auth, nil
}

// LostBounds describes the class and the region that bind the runs of before, and not those of s.
func (s *Schedule) LostBounds(before *Schedule) (warnings []string) {
	old, now := before.policy(), s.policy()
	if rank(now) < rank(old) {
		warnings = append(warnings, fmt.Sprintf("The schedule's runs are no longer bound to the data class %s.",
			old.DataClassification))
	}
	if old.Region != "" && now.Region != old.Region {
		warnings = append(warnings, fmt.Sprintf("The schedule's runs are no longer bound to the region %s.", old.Region))
	}
	return warnings
}
