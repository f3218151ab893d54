package toolauth

import (
	"context"

	"github.com/nexixai/agentos/agent"
)

// CleanupBatch is how many logins one command deletes.
const CleanupBatch = cleanupBatch

// StoreLogin adds an unusable login to those of t, without asking a server.
func (s *Service) StoreLogin(ctx context.Context, t *agent.Tool, owner string) error {
	ch, err := loginOf(t, owner)
	if err != nil {
		return err
	}

	ch.By.Principal = owner
	_, _, err = s.o.Commands.personal.login.Do(ctx, s.o.Store, "", ch)
	return err
}
