// Package usercode checks that ordinary Go in functions and processors gives right results or a
// notice. It has only tests. Most values have one type, so that they compile quickly.
package usercode
