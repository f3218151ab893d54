package feed

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

type unreachableArchive struct{ Archive }

func (unreachableArchive) Checkpoint(context.Context) (int64, error) { return 0, errors.New("down") }

// A leader without the settings honours each of them until no member has it.
func TestBackfill_leaderWithoutSettings(t *testing.T) {
	withDatabase := map[string]Target{"database": {Holds: true, Archive: unreachableArchive{}}}
	for _, targets := range []map[string]Target{withDatabase, nil} {
		synctest.Test(t, func(t *testing.T) {
			var others atomic.Pointer[Settings]
			reg := storage.NewRegistry()
			commands := Define(reg)
			store := mem.New(mem.Options{Registry: reg})
			defer store.Close()
			s := New(Options{
				Store: store, Commands: commands, Targets: targets,
				BackfillWanted: func(context.Context) bool { return others.Load().Backfill },
				ContentWanted:  func(context.Context) bool { return others.Load().Content },
			})
			defer s.Close()

			both := Settings{Backfill: true, Content: true}
			if _, _, err := commands.open.Do(t.Context(), store, "", openArgs{"database", true}); err != nil {
				t.Fatal(err)
			}
			if _, _, err := commands.configure.Do(t.Context(), store, "", configureArgs{"database", both}); err != nil {
				t.Fatal(err)
			}
			store.Start()

			for _, want := range []Settings{both, {Backfill: true}, {}} {
				others.Store(&want)
				time.Sleep(closeAfter + time.Minute)

				var got registered
				err := store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
					got, err = readReceiver(r, "database")
					return err
				})
				if err != nil || got.Settings != want {
					t.Errorf("got settings %+v (%v), want %+v", got.Settings, err, want)
				}
				if got := s.Unverified(); got != want.Backfill {
					t.Errorf("unverified with %+v: got %t, want %t", want, got, want.Backfill)
				}
			}
		})
	}
}
