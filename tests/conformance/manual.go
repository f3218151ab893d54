package conformance

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

const (
	userIndex        = "docs/README.md"
	contributorIndex = "docs/contributors.md"
	releasesPage     = "docs/stability.md"

	// shortCommit is the length of the shortest abbreviation of a commit that git prints.
	shortCommit = 7
)

// eachPage calls visit for every Markdown file of the tree.
func (t Tree) eachPage(visit func(name string, src []byte)) error {
	names, err := t.pages()
	if err != nil {
		return err
	}
	for _, name := range names {
		src, err := t.Read(name)
		if err != nil {
			return err
		}
		visit(name, src)
	}
	return nil
}

// ReleaseCommits returns the places that name a release by its commit. Only docs/stability.md may do
// so, and it has to list every commit.
func ReleaseCommits(t Tree, commits []string) (found []string) {
	err := t.eachPage(func(name string, src []byte) {
		for _, commit := range commits {
			before, _, named := strings.Cut(string(src), commit[:shortCommit])
			switch {
			case name == releasesPage && !named:
				found = append(found, fmt.Sprintf("%s: the release %s has no name", name, commit))
			case name != releasesPage && named:
				line := 1 + strings.Count(before, "\n")
				found = append(found, fmt.Sprintf("%s:%d: replace %s by its name in %s", name, line, commit, releasesPage))
			}
		}
	})
	if err != nil {
		found = append(found, err.Error())
	}
	return found
}

// Unlisted returns the pages below docs, and the design notes of packages, that neither the users'
// index nor the contributors' index links to.
func Unlisted(t Tree) (found []string) {
	listed := []string{userIndex}
	for _, index := range []string{userIndex, contributorIndex} {
		src, err := t.Read(index)
		if err != nil {
			return []string{err.Error()}
		}
		for _, l := range parse(src).links {
			file, _, _ := strings.Cut(l.to, "#")
			listed = append(listed, path.Join(path.Dir(index), file))
		}
	}

	err := t.eachPage(func(name string, _ []byte) {
		if (strings.HasPrefix(name, "docs/") || path.Base(name) == "DESIGN.md") && !slices.Contains(listed, name) {
			found = append(found, fmt.Sprintf("neither %s nor %s lists %s", userIndex, contributorIndex, name))
		}
	})
	if err != nil {
		found = append(found, err.Error())
	}
	return found
}

// UnusedPictures reports the pictures that no page shows or links to.
func UnusedPictures(t Tree) (found []string) {
	used := make(map[string]bool)
	err := t.eachPage(func(name string, src []byte) {
		for _, l := range parse(src).links {
			used[path.Join(path.Dir(name), l.to)] = true
		}
	})
	if err != nil {
		return []string{err.Error()}
	}

	pictures, err := t.List("docs/pictures")
	if err != nil {
		return []string{err.Error()}
	}

	for _, picture := range pictures {
		if !used[picture] {
			found = append(found, "no page uses "+picture)
		}
	}
	return found
}
