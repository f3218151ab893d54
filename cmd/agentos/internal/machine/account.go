package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Account is a user whose rights root can take for a while. Nil stands for the process's own user.
type Account struct {
	// Home is "" if the system doesn't list the user.
	Home string

	uid, gid int
	groups   []int
}

// serviceAccount returns the package's user, or nil if there is none.
func serviceAccount() *Account {
	u, err := user.Lookup(serviceName)
	if err != nil {
		return nil
	}
	return accountOf(u)
}

// SudoCaller returns the user who has started the process with sudo, or nil.
func SudoCaller(getenv func(name, fallback string) string) *Account {
	uid := getenv("SUDO_UID", "0")
	if os.Geteuid() != 0 || uid == "0" {
		return nil
	}

	u, err := user.LookupId(uid)
	if err != nil { // a static binary doesn't see the users of a directory service
		u = &user.User{Uid: uid, Gid: getenv("SUDO_GID", uid), HomeDir: getenv("SUDO_HOME", "")}
	}
	if u.HomeDir == "" {
		u.HomeDir = homeOf(uid)
	}
	return accountOf(u)
}

// homeOf asks the system's name services for a user's home directory. It returns "" if they have none.
func homeOf(uid string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	entry, _ := exec.CommandContext(ctx, "getent", "passwd", "--", uid).Output() // a failure prints no entry

	const home = 5
	if fields := strings.Split(string(entry), ":"); len(fields) > home {
		return fields[home]
	}
	return ""
}

func accountOf(u *user.User) *Account {
	uid, uidErr := strconv.Atoi(u.Uid)
	gid, gidErr := strconv.Atoi(u.Gid)
	if uidErr != nil || gidErr != nil {
		return nil
	}

	a := &Account{Home: u.HomeDir, uid: uid, gid: gid}
	names, _ := u.GroupIds() // without them, the account has fewer rights
	for _, name := range names {
		if group, err := strconv.Atoi(name); err == nil {
			a.groups = append(a.groups, group)
		}
	}
	return a
}

// Do calls do with the account's rights. They apply to the whole process, so calls must not overlap.
func (a *Account) Do(do func() error) (err error) {
	if a == nil {
		return do()
	}

	gid := os.Getegid()
	groups, err := syscall.Getgroups()
	if err != nil {
		return err
	}

	defer func() {
		if failed := errors.Join(syscall.Seteuid(0), syscall.Setegid(gid), syscall.Setgroups(groups)); failed != nil {
			err = fmt.Errorf("failed to regain the rights of root: %w", failed)
		}
	}()

	if err := errors.Join(syscall.Setgroups(a.groups), syscall.Setegid(a.gid), syscall.Seteuid(a.uid)); err != nil {
		return fmt.Errorf("failed to take the rights of user %d: %w", a.uid, err)
	}
	return do()
}
