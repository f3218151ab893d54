package conformance

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

const (
	indexPage    = "docs/README.md"
	releasesPage = "docs/stability.md"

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

// Unlisted returns the pages below docs, and the design notes of packages, that docs/README.md
// doesn't link to.
func Unlisted(t Tree) (found []string) {
	index, err := t.Read(indexPage)
	if err != nil {
		return []string{err.Error()}
	}
	listed := []string{indexPage}
	for _, l := range parse(index).links {
		file, _, _ := strings.Cut(l.to, "#")
		listed = append(listed, path.Join(path.Dir(indexPage), file))
	}
	err = t.eachPage(func(name string, _ []byte) {
		if (strings.HasPrefix(name, "docs/") || path.Base(name) == "DESIGN.md") && !slices.Contains(listed, name) {
			found = append(found, fmt.Sprintf("%s doesn't list %s", indexPage, name))
		}
	})
	if err != nil {
		found = append(found, err.Error())
	}
	return found
}
