package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/nexixai/agentos/internal/durable"
)

// stagingName is the folder within a data directory that a restore works in. No node starts on a directory that has this
// folder but no identity of its own.
const stagingName = "restoring"

// Staging is a data directory that a restore is creating. Its contents stay in a separate folder until they are complete.
type Staging struct {
	*Dir   // what is being created
	target *Dir
	made   bool // the target did not exist before
}

// Stage locks the directory at path, which may hold only the remains of an earlier restore, and starts afresh in it.
func Stage(path string) (*Staging, error) {
	_, err := os.Stat(path)
	made := errors.Is(err, os.ErrNotExist)
	target, err := Lock(path)
	if err != nil {
		return nil, err
	}
	d, err := target.stage()
	if err != nil {
		target.Close()
		return nil, err
	}
	return &Staging{Dir: d, target: target, made: made}, nil
}

// stage opens the staging folder of a directory that doesn't belong to a node.
func (d *Dir) stage() (*Dir, error) {
	if HoldsNode(d.Path) {
		return nil, &Error{d.Path + " already contains node data", "specify an empty directory"}
	}
	if err := d.clear(); err != nil {
		return nil, fmt.Errorf("failed to access the data directory: %w", err)
	}
	if err := d.unused(); err != nil {
		return nil, err
	}
	return Lock(d.staging())
}

func (d *Dir) staging() string { return filepath.Join(d.Path, stagingName) }

// clear removes the remains of an interrupted restore. It removes the staging folder, with the identity in it, last: as
// long as that exists, the store and trust folders next to it are known to be the restore's.
func (d *Dir) clear() error {
	names := []string{d.staging()}
	if HoldsNode(d.staging()) {
		names = []string{d.Store(), d.Trust(""), d.staging()}
	}
	for _, name := range names {
		if err := os.RemoveAll(name); err != nil {
			return err
		}
	}
	return nil
}

// Finish moves the contents into place. The identity goes last, because it is what makes the directory a node's.
func (s *Staging) Finish() error {
	for _, name := range []string{StoreName, TrustName, IdentityName} {
		if err := durable.Rename(filepath.Join(s.Path, name), filepath.Join(s.target.Path, name)); err != nil {
			return err
		}
	}
	return errors.Join(durable.SyncDir(filepath.Dir(s.target.Path)), os.RemoveAll(s.Path))
}

// Close unlocks the directory. After a failure it removes everything that was not there before.
func (s *Staging) Close(failed bool) error {
	s.Dir.Close()
	defer s.target.Close()
	if !failed || HoldsNode(s.target.Path) {
		return nil
	}
	err := s.target.clear()
	if s.made && err == nil {
		err = errors.Join(os.Remove(filepath.Join(s.target.Path, lockName)), os.Remove(s.target.Path))
	}
	return err
}
