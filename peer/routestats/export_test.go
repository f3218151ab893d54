package routestats

// IsFailing is for tests.
var IsFailing = isFailing
