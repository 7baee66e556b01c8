//! Reads the list: problems with money, the oldest first, and then the others.

use std::fmt;

use store::mode::Mode;
use store::orders::order_location::OrderLocation;
use support::boxed;

use super::cursor::AttentionCursor;
use super::item::{AttentionItem, AttentionSubject, COUNT_MAX, Deployment};
use crate::attention::records::{OpenProblems, ProblemRange};
use crate::{Helpdesk, HelpdeskError, ParkedAdvice};

/// Maximum number of problems of one order or transaction.
const RELATED_MAX: i64 = 100;

/// Part of the list.
pub struct AttentionPage {
    /// Rows.
    pub items: Vec<AttentionItem>,
    /// Start of the next page, unless this is the last.
    pub next: Option<AttentionCursor>,
}

/// Count that stops at a limit. It is displayed as `1000+` beyond that.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AttentionCount {
    /// Counted number.
    pub count: i64,
    /// True if there are more.
    pub is_capped: bool,
}

impl AttentionCount {
    pub(super) fn of(count: i64) -> Self {
        Self {
            count: count.min(COUNT_MAX),
            is_capped: count > COUNT_MAX,
        }
    }
}

impl fmt::Display for AttentionCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.count, if self.is_capped { "+" } else { "" })
    }
}

impl Helpdesk {
    /// Returns a page of the problems that need an operator.
    #[boxed]
    pub async fn attention(
        &self,
        after: Option<&AttentionCursor>,
        count_max: usize,
    ) -> Result<AttentionPage, HelpdeskError> {
        let deployment = self.attention_deployment().await?;
        let mut subjects = Vec::new();

        // One more row shows whether a next page exists.
        if let Some(range) = money_range(after, to_count(count_max).saturating_add(1)) {
            let records = OpenProblems::new(&self.client).records(range).await?;
            subjects.extend(records.into_iter().map(AttentionSubject::from));
            subjects.extend(self.payments_without_entry(range, &deployment).await?);
        }
        if subjects.len() <= count_max {
            let others = self.problems_without_money(&deployment).await?.into_iter();
            subjects.extend(others.filter(|subject| Some(&subject.cursor()) > after));
        }

        subjects.sort_by_cached_key(AttentionSubject::cursor);
        let has_more = subjects.len() > count_max;
        subjects.truncate(count_max);

        Ok(AttentionPage {
            next: subjects.last().filter(|_| has_more).map(AttentionSubject::cursor),
            items: self.attention_items(subjects, &deployment).await,
        })
    }

    /// Returns up to `count_max` problems of each kind, so that a backlog of one kind hides no other. The second value
    /// is true if these are all.
    #[boxed]
    pub async fn attention_overview(&self, count_max: i64) -> Result<(Vec<AttentionItem>, bool), HelpdeskError> {
        let deployment = self.attention_deployment().await?;
        let records = OpenProblems::new(&self.client).records(first(count_max)).await?;
        let payments = self.payments_without_entry(first(count_max), &deployment).await?;
        let is_complete = to_count(records.len().max(payments.len())) < count_max;

        let mut subjects: Vec<_> = records
            .into_iter()
            .map(AttentionSubject::from)
            .chain(payments)
            .collect();
        subjects.extend(self.problems_without_money(&deployment).await?);
        subjects.sort_by_cached_key(AttentionSubject::cursor);
        Ok((self.attention_items(subjects, &deployment).await, is_complete))
    }

    /// Returns the problem with this [key](AttentionItem::key) and transaction ID, if it is open.
    #[boxed]
    pub async fn problem(&self, key: &str, transaction_id: &str) -> Result<Option<AttentionItem>, HelpdeskError> {
        let deployment = self.attention_deployment().await?;
        let problems = OpenProblems::new(&self.client);

        let mut subjects = Vec::from_iter(problems.record(key).await?.map(AttentionSubject::from));
        let unknown = problems
            .unknown_payments(first(RELATED_MAX), Some(transaction_id))
            .await?;
        subjects.extend(unknown.into_iter().map(AttentionSubject::UnknownPayment));
        subjects.extend(self.problems_without_money(&deployment).await?);

        self.single_item(subjects.into_iter().find(|subject| subject.cursor().into_key() == key))
            .await
    }

    /// Returns the problems with the money of an order, the oldest first.
    #[boxed]
    pub async fn attention_of(&self, order: &str) -> Result<Vec<AttentionItem>, HelpdeskError> {
        let deployment = self.attention_deployment().await?;
        let problems = OpenProblems::new(&self.client);

        let records = problems.records_of(order, first(RELATED_MAX)).await?;
        let mut subjects: Vec<_> = records.into_iter().map(AttentionSubject::from).collect();
        if deployment.is_watching {
            let missed = problems.unrecorded_payments(first(RELATED_MAX), Some(order)).await?;
            subjects.extend(missed.into_iter().map(AttentionSubject::MissedPayment));
        }

        Ok(self.attention_items(subjects, &deployment).await)
    }

    /// Returns the entry with this number, if it is open.
    pub async fn open_entry(&self, number: &str) -> Result<Option<AttentionItem>, HelpdeskError> {
        let record = OpenProblems::new(&self.client).record(number).await?;
        let subject = record.map(AttentionSubject::from);

        self.single_item(subject.filter(|subject| matches!(subject, AttentionSubject::Entry(_))))
            .await
    }

    /// Returns an unknown payment, unless it was assigned or dismissed.
    pub async fn open_unknown_payment(
        &self,
        transaction_id: &str,
        trade_no: &str,
    ) -> Result<Option<AttentionItem>, HelpdeskError> {
        let problems = OpenProblems::new(&self.client);
        let payments = problems
            .unknown_payments(first(RELATED_MAX), Some(transaction_id))
            .await?;

        let payment = payments.into_iter().find(|payment| payment.trade_no == trade_no);
        self.single_item(payment.map(AttentionSubject::UnknownPayment)).await
    }

    /// Returns the number of rows in the list, without a query to the shop.
    pub async fn attention_count(&self) -> Result<AttentionCount, HelpdeskError> {
        let range = first(COUNT_MAX + 1);
        let mut count = OpenProblems::new(&self.client).record_numbers(range, None).await?.len();

        if to_count(count) <= COUNT_MAX {
            let deployment = self.attention_deployment().await?;
            count += self.payments_without_entry(range, &deployment).await?.len();
            count += self.problems_without_money(&deployment).await?.len();
        }
        Ok(AttentionCount::of(to_count(count)))
    }

    async fn attention_deployment(&self) -> Result<Deployment, HelpdeskError> {
        let location = store::orders::order_location::registered_order_location(&self.client).await?;

        Ok(Deployment {
            location: location.unwrap_or(OrderLocation::Database),
            is_watching: Mode::of(&self.client).await? == Mode::Watching,
        })
    }

    async fn payments_without_entry(
        &self,
        range: ProblemRange<'_>,
        deployment: &Deployment,
    ) -> Result<Vec<AttentionSubject>, HelpdeskError> {
        let problems = OpenProblems::new(&self.client);

        let unknown = problems.unknown_payments(range, None).await?;
        let mut subjects: Vec<_> = unknown.into_iter().map(AttentionSubject::UnknownPayment).collect();
        if deployment.is_watching {
            let missed = problems.unrecorded_payments(range, None).await?;
            subjects.extend(missed.into_iter().map(AttentionSubject::MissedPayment));
        }
        Ok(subjects)
    }

    async fn problems_without_money(&self, deployment: &Deployment) -> Result<Vec<AttentionSubject>, HelpdeskError> {
        let mut subjects = Vec::new();

        let groups = OpenProblems::new(&self.client).parked_groups(COUNT_MAX).await?;
        if !groups.is_empty() {
            let advice = ParkedAdvice::load(&self.client).await?;
            let subject = |group| AttentionSubject::ParkedMessages(group, advice.clone());
            subjects.extend(groups.into_iter().map(subject));
        }

        let count = store::check::count_held_orders(&self.client, Some(COUNT_MAX + 1)).await?;
        if count > 0 && !deployment.is_watching {
            let is_zone_in_doubt = store::check::is_time_zone_in_doubt(&self.client).await?;
            subjects.push(AttentionSubject::OldOrders {
                count,
                is_zone_in_doubt,
            });
        }
        Ok(subjects)
    }

    async fn single_item(&self, subject: Option<AttentionSubject>) -> Result<Option<AttentionItem>, HelpdeskError> {
        let deployment = self.attention_deployment().await?;
        Ok(self.attention_items(Vec::from_iter(subject), &deployment).await.pop())
    }

    async fn attention_items(&self, subjects: Vec<AttentionSubject>, deployment: &Deployment) -> Vec<AttentionItem> {
        let item = |subject| AttentionItem {
            subject,
            order_number: None,
            joint_labels: Vec::new(),
            deployment: deployment.clone(),
        };
        let mut items: Vec<_> = subjects.into_iter().map(item).collect();

        let mut ids: Vec<&str> = items.iter().filter_map(AttentionItem::order_id).collect();
        ids.extend(
            items
                .iter()
                .flat_map(|item| item.subject.joint_orders())
                .map(String::as_str),
        );
        let numbers = self.numbers(&ids).await;

        let label = |id: &String| numbers.get(id).unwrap_or(id).clone();
        for item in &mut items {
            item.order_number = item.order_id().and_then(|id| numbers.get(id)).cloned();
            item.joint_labels = item.subject.joint_orders().iter().map(label).collect();
        }
        items
    }
}

/// Returns `None` if the cursor is past all problems with money.
fn money_range(after: Option<&AttentionCursor>, count_max: i64) -> Option<ProblemRange<'_>> {
    match after {
        None => Some(first(count_max)),
        Some(AttentionCursor::Money(at, key)) => Some(ProblemRange {
            after: Some(*at),
            after_key: key,
            count_max,
        }),
        Some(AttentionCursor::Other(_)) => None,
    }
}

fn first(count_max: i64) -> ProblemRange<'static> {
    ProblemRange {
        after: None,
        after_key: "",
        count_max,
    }
}

fn to_count(length: usize) -> i64 {
    i64::try_from(length).unwrap_or(i64::MAX)
}
