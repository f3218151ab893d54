package schedule

import (
	"cmp"
	"context"
	"crypto/subtle"
	"strings"

	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func latest() storage.Read { return storage.Read{Consistency: storage.Linearizable} }

func (s *Schedule) qualifiedID() string { return s.TenantID + "/" + s.ID }

func (s *Schedule) sealPurpose() string { return "trigger/" + s.qualifiedID() }

// findTrigger returns a trigger, or nil if the id names no trigger.
func (s *Service) findTrigger(ctx context.Context, read storage.Read, tenantID, scheduleID string) (*stored, error) {
	v, _, err := s.records.Get(ctx, read, tenantID, scheduleID)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	if err != nil || v.Event == nil {
		return nil, err
	}
	return v, nil
}

// checkTriggerScope returns fault.Forbidden if s is a trigger and auth isn't an administrator's.
func (s *Schedule) checkTriggerScope(auth *tenancy.Auth) error {
	if s.Event == nil || auth.Has(tenancy.TenantsAdmin) {
		return nil
	}
	return fault.New(fault.Forbidden, "The credential lacks the scope %s, which is required for a trigger.",
		tenancy.TenantsAdmin).With("scope", string(tenancy.TenantsAdmin))
}

// resolveEvent decides whether the put of v stores a trigger, and checks that auth may replace the
// trigger that is stored now.
func (s *Service) resolveEvent(ctx context.Context, auth *tenancy.Auth, v *Schedule) error {
	former, err := s.findTrigger(ctx, latest(), v.TenantID, v.ID)
	if err != nil {
		return err
	}

	if former != nil {
		if err := former.checkTriggerScope(auth); err != nil {
			return err
		}
		v.Event = cmp.Or(v.Event, former.Event) // a put that omits the field keeps it
	}
	if v.Cron != "" {
		v.Event = nil
	}

	if v.Event == nil || v.Event.Secret != "" {
		return nil
	}

	keepsSender := former != nil && former.Event.Verify == v.Event.Verify
	if name := v.Event.SendersSecret(); name != "" && !keepsSender {
		return fault.Invalid("schedule.event.secret", "event.secret must be set to %s.", name)
	}
	return nil
}

// isAboutInput reports whether err refuses a run's input as invalid.
func isAboutInput(err error) bool {
	if !fault.Is(err, fault.InvalidRequest) {
		return false
	}

	field, _ := fault.Of(err).Details["field"].(string)
	return strings.HasPrefix(field, "input")
}

// sealSecret replaces the secret in a trigger's put with its sealed form. If the put has no secret,
// it generates and returns a secret, which the command uses unless the trigger already has one.
func (s *Service) sealSecret(ctx context.Context, args *putArgs) (generated string, err error) {
	v := &args.Schedule
	if v.Event == nil {
		return "", nil
	}
	if s.o.Seal == nil {
		return "", errNoSealKey()
	}

	if v.Event.Secret == "" {
		generated = trigger.NewSecret()
		args.KeepSecret = true
	}

	var former []byte
	if old, _, err := s.records.Get(ctx, storage.Read{}, args.By.TenantID, v.ID); err == nil { // otherwise the trigger is new
		former = old.Sealed
	}

	purpose, secret := v.sealPurpose(), []byte(cmp.Or(v.Event.Secret, generated))
	v.Sealed, err = credential.Replacing(s.o.Seal, purpose, former, secret).Seal(purpose, secret)
	v.Event = v.Event.WithSecret("")
	return generated, err
}

func (s *Service) openSecret(v *stored) (string, error) {
	if s.o.Seal == nil {
		return "", errNoSealKey()
	}

	secret, err := s.o.Seal.Open(v.sealPurpose(), v.Sealed)
	if err != nil {
		return "", errNoSealKey().Because(err)
	}
	return string(secret), nil
}

// planSecret leaves v with a secret only if its put would store a new secret.
func (s *Service) planSecret(ctx context.Context, v *Schedule) error {
	if v.Event == nil {
		return nil
	}

	former, err := s.findTrigger(ctx, latest(), v.TenantID, v.ID)
	if err != nil {
		return err
	}
	if former == nil {
		v.Event = v.Event.WithSecret(cmp.Or(v.Event.Secret, trigger.NewSecret()))
		return nil
	}

	secret, err := s.openSecret(former)
	if subtle.ConstantTimeCompare([]byte(secret), []byte(v.Event.Secret)) == 1 {
		v.Event = v.Event.WithSecret("")
	}
	return err
}

func errNoSealKey() *fault.Error {
	return fault.New(fault.Unavailable,
		"This node does not have the cluster's seal key; send the request to another node.").With("service", "seal")
}
