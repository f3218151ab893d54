package dial

// CloseWhenDead lets tests use a short timeout.
var CloseWhenDead = closeWhenDead
