//! Sentences about an order, in English and Chinese.

mod headline;
mod labels;
mod step;
