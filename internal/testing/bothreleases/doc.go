// Package bothreleases checks the forms of programs that docs/upgrading.md recommends where 0.4.0
// and 0.5.0 differ. It has only tests. They use only what 0.4.0 has too, so that a copy of this
// directory without tier_test.go runs in that release.
package bothreleases
