package kolk

// Version is the version of this module. Run logs it. Between two releases, Version is the next
// release with "-dev" at its end.
const Version = "0.8.0-dev"
