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
	var req, policy map[string]json.RawMessage // other fields stay as they were sent
	if json.Unmarshal(s.RunRequest, &req) != nil || req == nil {
		return
	}
	if _ = json.Unmarshal(req["policy_context"], &policy); policy == nil {
		policy = make(map[string]json.RawMessage)
	}
	asked := s.policy()
	if rank(key) > rank(asked) {
		policy["data_classification"], _ = json.Marshal(key.DataClassification)
	}
	if asked.Region == "" && key.Region != "" {
		policy["region"], _ = json.Marshal(key.Region)
	}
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
	former, _, err := s.records.Get(ctx, storage.Read{Consistency: storage.Linearizable}, auth.TenantID, v.ID)
	if fault.Is(err, fault.NotFound) {
		return &auth, nil
	} else if err != nil {
		return nil, err
	}
	own, kept, asked := &auth.PolicyContext, former.Auth.PolicyContext, v.policy()
	switch {
	case rank(kept) > rank(*own) && (asked.DataClassification == "" || rank(asked) >= rank(kept)):
		own.DataClassification = kept.DataClassification
	case rank(kept) < rank(*own) && kept.DataClassification != "" && rank(asked) == rank(kept):
		v.showPolicy(*own) // v repeats what a get has shown, which this key couldn't ask for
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
		warnings = append(warnings, fmt.Sprintf("Its runs are no longer bound to the class %s.", old.DataClassification))
	}
	if old.Region != "" && now.Region != old.Region {
		warnings = append(warnings, fmt.Sprintf("Its runs are no longer bound to the region %s.", old.Region))
	}
	return warnings
}
