"""Compares results with DuckDB's. Each line of the input is a request in JSON, and gets one line back.

{"setup": SQL} loads the events. {"query": SQL, "view": SQL, "file": path} compares the rows of a
file of JSON lines with those of the query. The answer is "right" and the number of rows, or says
what differs.
"""
import json
import sys

import duckdb

db = duckdb.connect(config={"autoinstall_known_extensions": False})
db.execute("SET enable_progress_bar = false")


def compare(query, view, file):
    db.execute(f"CREATE OR REPLACE TABLE right_rows AS {query}")
    columns = {name: kind for name, kind, *_ in db.execute("DESCRIBE right_rows").fetchall()}
    db.execute(
        f"CREATE OR REPLACE TABLE sent_rows AS FROM read_json(?, format = 'newline_delimited', columns = {columns})",
        [file],
    )
    want, got = (f"FROM (WITH result AS (FROM {table}) {view})" for table in ("right_rows", "sent_rows"))
    faults = []
    for what, a, b in (("missing", want, got), ("too many", got, want)):
        count, example = db.execute(f"SELECT count(*), any_value(d)::TEXT FROM ({a} EXCEPT ALL {b}) d").fetchone()
        if count:
            faults.append(f"{count} rows {what}, such as {example}")
    (rows,) = db.execute(f"SELECT count(*) FROM ({want})").fetchone()
    return f"wrong: of {rows} rows, " + "; ".join(faults) if faults else f"right {rows}"


for line in sys.stdin:
    request = json.loads(line)
    try:
        if "setup" in request:
            db.execute(request["setup"])
            answer = "loaded"
        else:
            answer = compare(**request)
    except duckdb.Error as error:
        answer = f"failed: {error}"
    print(" ".join(answer.split()), flush=True)
