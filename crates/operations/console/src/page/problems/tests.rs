use super::problems;
use crate::samples::{database, layout, queues, responding, waiting};
use crate::text::Language;

#[test]
fn missing_roles_and_their_effects_are_one_fault() {
    let mut database = database();
    database.processes[0].heartbeat.roles = vec!["console".to_owned()];
    database.overview.is_swept = false;
    database.overview.timeouts = waiting(9, 61);

    let mut queues = queues();
    for queue in &mut queues {
        queue.consumers = 0;
    }

    let faults = layout(Language::Chinese, responding(database), responding(queues)).faults();

    let texts: Vec<&str> = faults.iter().map(|fault| fault.text.as_str()).collect();
    assert_eq!(texts, ["Overdue 的部分组件未运行，订单可能无法按时关闭"]);
    assert_eq!(faults[0].details.len(), 4, "{:?}", faults[0].details);
}

#[test]
fn overdue_orders_are_a_fault_unless_all_wait_for_an_operator() {
    for (await_operator, faults) in [(false, 1), (true, 0)] {
        let mut database = database();
        database.overview.overdue = waiting(1, 90);
        database.overview.overdue_await_operator = await_operator;

        let layout = layout(Language::English, responding(database), responding(queues()));

        assert_eq!(layout.faults().len(), faults);
        assert_eq!(problems(&layout).len(), 1);
    }
}
