# shellcheck shell=bash
# Runs inside the test machine: see interruptions.rs.
set -m; umask 077; touch seen
while [ "$(wc -l <seen)" != "$known" ]; do
    known=$(wc -l <seen)

    # A dying process of the last round may still have the old pipe open, and would be mistaken for the new writer.
    rm -f steps; mkfifo steps
    overdue setup --shop-file shop.toml >steps &
    while read -r line; do
        if [[ $line == '- '* ]] && ! grep -qxFe "$line" seen; then
            kill -KILL -- -$!
            echo "$line" >>seen
            break
        fi
    done <steps
    wait $! || [ $? = 137 ]
done
