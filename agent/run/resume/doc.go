// Package resume creates runs that continue a failed or canceled one, their source.
//
// An ended journal never changes, and is not copied: the new run names its source, and its worker
// folds the source's journal before its own. Usage, limits and receipts are sums over a run's own
// journal, so they cover only new work. In return, retention keeps a source as long as its successor.
//
// This package turns a principal's request into a run. A resumed run's calls resume its source's
// child runs, and a peer resumes the runs that it has sent, so the checks that apply to all three are
// in package service.
package resume
