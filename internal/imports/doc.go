// Package imports holds only tests, which read the source of the whole module. They check the direction
// of the imports between its packages, the order and size of the packages below some roots, that each
// package of handlers gets only the services that it uses, and that each heavy library has one importer.
// Beside that they check what no linter knows: that every package has a comment, that loggers are built
// in one place, that no file depends on the machine it was written on, that new code has one step per
// line, and that a target of the Makefile runs every suite and long form.
package imports
