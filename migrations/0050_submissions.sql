-- oldest program: 18
-- A browser sends a form twice after a double click. The key lets any process recognize the second request.

alter table operator_actions add column submission bytea;
comment on column operator_actions.submission is
    'Hash of the submitted form and its one-time token. Null for a request without a token.';

create unique index operator_actions_one_submission on operator_actions (submission) where submission is not null;
