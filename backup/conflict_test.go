package backup_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/backup"
)

// run asks for a backup, and returns the target afterwards.
func (s *site) run() *backup.Target {
	s.Helper()
	time.Sleep(time.Second)
	if _, _, err := s.Targets.Run(s.Context(), operator, "nightly"); err != nil {
		s.Fatal(err)
	}
	return s.pass(time.Second, nil)
}

// stop keeps the site from visiting the target again.
func (s *site) stop() {
	s.Helper()
	if _, err := s.Delete(s.Context(), operator, "nightly"); err != nil {
		s.Fatal(err)
	}
	synctest.Wait()
}

func (s *site) wantWarning(want string) {
	s.Helper()
	if got := s.Warnings(); len(got) != 1 || !strings.Contains(got[0], want) {
		s.Errorf("got the warnings %q, want %q", got, want)
	}
}

// wantDeletions checks how many tenants a restore deletes, and which it names as disputed.
func (s *site) wantDeletions(deleted int, disputed ...string) {
	s.Helper()
	b, err := backup.Open(s.Context(), backup.Source{Path: s.dir})
	if err != nil {
		s.Fatal(err)
	}
	defer b.Close()

	if len(b.Deleted) != deleted || !slices.Equal(b.Disputed, disputed) || b.ListErr != nil {
		s.Errorf("got %v deleted and %q disputed (%v), want %d and %q", b.Deleted, b.Disputed, b.ListErr, deleted, disputed)
	}
}

// newConflict returns two copies of a cluster that have written one backup each. The first has noticed.
func newConflict(t *testing.T, keepLast int) (paused, writing *site) {
	target := backup.Target{Directory: t.TempDir(), KeepLast: &keepLast}
	paused = newSite(t, target, 0)
	time.Sleep(time.Minute)
	writing = newSite(t, target, 0)

	paused.pass(11*time.Minute, nil)
	paused.wantWarning("nightly is paused: another copy")
	return paused, writing
}

// An image that writes first deletes none of production's backups, and both sides' deletions are recorded.
func TestConflict_ProductionPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		production, image := newConflict(t, 2)

		image.pass(20*time.Minute, nil)
		image.run()
		image.run()
		backups := image.want(4, "*.backup")
		image.wantWarning("has reported a conflict")

		production.deleteTenant("tnt_gone")
		image.deleteTenant("tnt_in_use")
		production.wantDeletions(0, "tnt_gone", "tnt_in_use")

		image.stop()
		for _, name := range backups[1:] {
			if err := os.Remove(name); err != nil {
				t.Fatal(err)
			}
		}

		production.run()
		production.want(0, "*-conflict.json")
		production.wantDeletions(1, "tnt_in_use")

		production.run()
		production.want(2, "*.backup")
	})
}

// Production clears the marker of an image that has been stopped, but only when an operator asks.
func TestConflict_ImagePauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		image, production := newConflict(t, 2)
		production.deleteTenant("tnt_gone")

		image.stop()
		production.pass(day, nil)
		production.want(3, "*.backup")

		production.run()
		production.wantDeletions(1)
		production.want(2, "*.backup")
		production.want(1, "*.json")
		if got := production.Warnings(); len(got) > 0 {
			t.Errorf("got the warnings %q, want none", got)
		}
	})
}

// A backup that the image has deleted before anybody noticed is no longer shown.
func TestConflict_LastBackupGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		production, _ := newConflict(t, 1)

		if got := production.pass(0, nil).LastBackup; got != nil {
			t.Errorf("got the last backup %+v, want none", got)
		}
		production.wantWarning("last backup is no longer there")
	})
}
