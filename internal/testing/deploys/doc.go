// Package deploys checks what a deploy of another topology does to results, tokens and notices. It
// has only tests.
package deploys
