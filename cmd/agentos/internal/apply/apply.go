package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/tenancy"
)

// apply makes the planned changes, and stops at the first that fails.
func (s *session) apply(ctx context.Context) error {
	if err := cmp.Or(s.checkSecretFiles(), s.checkStrict(s.steps...)); err != nil {
		return err
	}
	if err := s.checkGrantScope(ctx); err != nil {
		return err
	}
	warned := slices.ContainsFunc(s.steps, func(one *step) bool { return len(one.Warnings) > 0 })
	total := len(s.steps) - s.count(unchanged)
	for _, one := range s.steps {
		if err := s.applyStep(ctx, one); err != nil {
			s.refreshNotices(ctx)
			s.printNotices()

			done := slices.DeleteFunc(slices.Clone(s.steps), func(one *step) bool { return !one.Applied })
			s.a.Say("applied %d of %d changes; run the command again to apply the rest", len(done), total)
			return errors.Join(err, s.printJSON())
		}
	}

	s.refreshNotices(ctx)
	s.printNotices()

	if warned {
		s.a.Say("to stop at warnings before anything is changed, use --strict")
	}
	s.a.Say("%d created, %d updated, %d deleted, %d unchanged", s.count(create), s.count(update), s.count(remove), s.count(unchanged))
	return s.printJSON()
}

// applyStep makes a change, unless an earlier step has needed it, and prints it.
func (s *session) applyStep(ctx context.Context, one *step) error {
	if one.Applied {
		return nil
	}
	if s.strict && one.Kind == nounAgent && one.object != nil { // only now are the servers' tools known
		again, err := s.planObject(ctx, one.object, planned{})
		if err == nil {
			err = s.checkStrict(again)
		}
		if err != nil {
			return err
		}
	}
	if one.Kind == nounGrant && one.awaitsAgents {
		if err := s.replanGrant(ctx, one); err != nil {
			return err
		}
	}
	if one.Action != unchanged {
		if err := s.write(ctx, one); err != nil {
			return err
		}
	}
	s.printApplied(one)
	return nil
}

func (s *session) write(ctx context.Context, one *step) error {
	call, r := client.Call{IfMatch: one.etag}, client.Request{Method: http.MethodDelete, Path: one.name().path()}
	if one.Action == create {
		call.IfNoneMatch = "*"
	}
	if one.Action != remove {
		r.Method, r.Body, r.Slow = http.MethodPut, s.body(one.object).encode(), one.Kind == nounTool // its server may be asked
		r.Query = one.object.query()
	}
	if one.generatesSecret() {
		// The empty file tells a later apply that the secret was lost, if this one is killed.
		if err := durable.Write(s.secretFile(one), nil, 0o600); err != nil {
			return err
		}
	}
	answer, err := s.c.With(call).Do(ctx, r)
	// A tool gives up its name only after its successor has passed all other checks.
	if holder, released := s.releasedBy(err); released {
		delete(s.releasing, holder)
		i := slices.IndexFunc(s.steps, func(other *step) bool { return other.name() == name{nounTool, holder} })
		if err := s.applyStep(ctx, s.steps[i]); err != nil {
			return err
		}
		return s.write(ctx, one)
	}
	if err != nil {
		if answer != nil && answer.Status < http.StatusInternalServerError && one.generatesSecret() {
			_ = os.Remove(s.secretFile(one))
		}
		return s.failure(one, err)
	}

	one.Applied = true
	one.answer = answer.Body
	if one.Action != remove {
		one.Warnings = s.warningsAfterPut(ctx, one, answer)
	}
	if one.generatesSecret() {
		return s.saveSecret(one, answer)
	}
	return nil
}

func errConcurrentEdit(one *step) error {
	return cli.Fail(cli.ExitConflict,
		fmt.Errorf("failed to apply %s: it was modified on the server while this command was running", one.name()),
		"run agentos diff to see the current differences")
}

func (s *session) failure(one *step, err error) error {
	if tenancy.IsChanged(err) {
		return errConcurrentEdit(one)
	}
	if one.object == nil {
		return s.a.Annotate(one.name().String(), err)
	}
	return s.about(one.object, err)
}

// hasGeneratedSecret reports whether the step is about a webhook, or a trigger whose document has no secret.
func (s *step) hasGeneratedSecret() bool {
	if s.Action == remove {
		return false
	}
	if s.Kind != nounSchedule {
		return s.Kind == nounWebhook
	}

	event := decoded[client.Schedule](s.object.definition.encode()).Event
	return event != nil && event.Secret == ""
}

// generatesSecret reports whether the node will respond with a new secret.
func (s *step) generatesSecret() bool {
	if s.Kind == nounWebhook {
		return s.Action == create
	}

	isSecret := func(c jsondiff.Change) bool { return c.Member == "event.secret" }
	return s.hasGeneratedSecret() && slices.ContainsFunc(s.Changes, isSecret)
}

func (s *session) secretFile(one *step) string {
	if one.Kind == nounSchedule { // a webhook may have the same id
		return filepath.Join(s.secretsOut, one.ID+".trigger-secret")
	}
	return filepath.Join(s.secretsOut, one.ID+".secret")
}

// lostSecret says what to do about an object whose secret nobody has.
func (s *step) lostSecret() string {
	return "delete the " + s.Kind + " and run the command again to get a new secret"
}

// checkSecretFiles makes sure that each generated secret can be saved, since a node shows it once.
func (s *session) checkSecretFiles() error {
	for _, one := range s.steps {
		if !one.hasGeneratedSecret() {
			continue
		}
		if s.secretsOut == "" {
			if one.generatesSecret() {
				return cli.UsageError("creating %s requires --secrets-out DIR, because its signing secret is returned only once",
					one.name())
			}
			continue
		}
		info, err := os.Stat(s.secretFile(one))
		switch {
		case err == nil && info.Size() == 0 && !one.generatesSecret():
			one.note("An earlier command stopped before saving the secret; " + one.lostSecret() + ".")
		case !one.generatesSecret():
		case err == nil && info.Size() > 0:
			return cli.Fail(cli.ExitConflict, fmt.Errorf("refusing to overwrite %s: the file may contain a secret", s.secretFile(one)),
				"move the file, or use a different --secrets-out directory")
		default:
			if err := durable.MkdirAll(s.secretsOut, 0o700); err != nil {
				return cli.UsageError("--secrets-out: %v", err)
			}
		}
	}
	return nil
}

func (s *session) saveSecret(one *step, answer *client.Answer) error {
	secret := decoded[struct{ Webhook client.Webhook }](answer.Body).Webhook.Secret
	if event := decoded[struct{ Schedule client.Schedule }](answer.Body).Schedule.Event; event != nil {
		secret = event.Secret
	}

	file, err := cli.OpenOut(s.secretFile(one))
	if err == nil {
		defer file.Discard()
		if _, err = file.WriteString(secret + "\n"); err == nil {
			err = file.Commit()
		}
	}
	if err != nil {
		return cli.Fail(cli.ExitFailed, fmt.Errorf("created %s, but failed to save its secret: %v", one.name(), err), one.lostSecret())
	}
	one.Effects = append(one.Effects, "Its signing secret is in "+s.secretFile(one)+".")
	return nil
}
