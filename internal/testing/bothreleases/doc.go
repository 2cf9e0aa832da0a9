// Package bothreleases checks the forms of programs that docs/upgrading-older.md recommends where
// 0.4.0 and 0.5.0 differ. It has only tests. They use only what 0.4.0 has too, so that
// "make upgrade" can run them with that release.
package bothreleases
