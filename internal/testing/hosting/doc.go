// Package hosting checks what a service that embeds kolk relies on: recovered panics, a quiet log,
// failure budgets, and global tables on their own. It also runs an application on the profiles of
// hosted brokers. It has only tests.
package hosting
